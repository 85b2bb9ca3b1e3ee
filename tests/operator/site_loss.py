"""After the lanes, the whole home is lost, and the other domain recovers its environments. Some homes return.

All environments go through each phase at once. site_story.py has what is typed and judged for one of them."""
import random

import checks
from mishaps import Crash, PowerCut, Restart
from shift import start
from site_story import Broken, Story
from stage import clock, wait_for
from world import await_start, hears, knows_all

ENVIRONMENTS = 3
RECEIVERS_LOOK_WITHIN = 75  # seconds: a missed round, and then a rehearsal


def await_end(threads):
    while any(thread.is_alive() for thread in threads):
        clock.sleep(1)


def lose_sites(world, times):
    """One loss after the other, while nothing has failed."""
    def lose(turn):
        checks.check_leftovers(world, SiteLoss(world, turn, is_last=turn == times).play())

    for turn in range(1, times + 1):
        if world.has_pools and not world.failures:
            await_end([start(world, lose, turn)])


class SiteLoss:
    def __init__(self, world, number, is_last):
        self.world, self.dice = world, random.Random(f"{world.seed} site {number}")
        self.stories = [Story(world, f"z{number}{letter}") for letter in "abcdefgh"[:ENVIRONMENTS]]
        self.loses_power = self.dice.random() < 0.7  # or only its link, and the originals run on
        self.is_given_up = self.dice.random() < 0.4
        self.returns = not (is_last and self.is_given_up and self.dice.random() < 0.6)
        self.links = [pair for here in world.home for there in world.away for pair in ((here, there), (there, here))]

    def each(self, phase, beside=lambda: None):
        """An environment that has failed takes no further part."""
        def play(story):
            try:
                phase(story)
            except (Broken, AssertionError) as why:
                self.world.fail(story.env, str(why))
                self.stories.remove(story)

        threads = [start(self.world, play, story) for story in self.stories]
        beside()
        await_end(threads)

    def play(self):
        """Returns the environments that are removed again."""
        self.each(Story.live_at_home)
        clock.sleep(RECEIVERS_LOOK_WITHIN)
        self.each(Story.read_the_status)

        self.lose_the_home()
        self.each(lambda story: story.recover(originals_run=not self.loses_power))
        self.each(Story.live_abroad)
        if self.is_given_up:
            self.each(Story.adopt)

        if self.returns:
            self.bring_the_home_back()
            if self.loses_power:
                self.each(Story.demand_that_originals_wait)
            self.each(Story.meet_again, beside=self.restart_a_host)
            self.each(Story.choose)
        else:
            self.forget_the_home()
        self.each(Story.wind_up)
        return {story.env for story in self.stories}

    def lose_the_home(self):
        self.world.log("hosts", f"the home loses its {'power' if self.loses_power else 'link'}")
        self.world.note("lost sites")
        if self.loses_power:
            for host in self.world.home:
                PowerCut(self.world, self.dice, host).cut_power()
        else:
            self.world.lab.cut(self.links, True)
        clock.sleep(self.dice.choice([1, 20, 120]))

    def bring_the_home_back(self):
        world = self.world
        world.log("hosts", "the home returns")
        if self.loses_power:
            for host in self.dice.sample(world.home, len(world.home)):
                host.start()
                await_start(host)
                clock.sleep(self.dice.uniform(0, 10))
        else:
            world.lab.cut(self.links, False)
        wait_for("the sites have met",
                 lambda: all(knows_all(h, world.home) and hears(h, "away") for h in world.home), 300)

    def forget_the_home(self):
        self.world.note("sites that never return")
        for host in self.world.home:
            self.world.lab.hosts.remove(host)
        self.world.home.clear()

    def restart_a_host(self):
        """What the hosts know of the recovery must be stored."""
        clock.sleep(self.dice.uniform(0, 40))
        self.dice.choice([Restart, Crash])(self.world, self.dice, self.dice.choice(self.world.lab.hosts)).happen()
