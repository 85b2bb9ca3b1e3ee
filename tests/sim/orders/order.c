/* The commands: how each is drawn and typed, and what its success means. See orders.h. */
#include <string.h>

#include "tests/sim/orders/orders.h"

const char *const verb_names[VERBS] = {
    [ENV_CREATE] = "env create",   [ENV_START] = "env start",     [ENV_STOP] = "env stop",
    [ENV_RESIZE] = "env resize",   [ENV_MOVE] = "env move",       [ENV_REMOVE] = "env remove",
    [GUEST_START] = "guest start", [GUEST_STOP] = "guest stop",   [GUEST_REBOOT] = "guest reboot",
    [MIGRATE] = "migrate",         [GUESTS_ALL] = "guests --all", [ENV_PROTECT] = "env protect"};

static const unsigned weights[VERBS] = {
    [ENV_START] = 10,  [ENV_STOP] = 8,   [ENV_RESIZE] = 8,   [ENV_MOVE] = 3, [ENV_REMOVE] = 1,
    [GUEST_START] = 4, [GUEST_STOP] = 4, [GUEST_REBOOT] = 2, [MIGRATE] = 2,  [GUESTS_ALL] = 4};

static unsigned roll(struct lane *l, unsigned sides)
{
    return (unsigned)vi_rng_below(&l->dice, sides);
}

enum verb order_draw_move(struct lane *l)
{
    return roll(l, 5) || l->is_protected ? MIGRATE : ENV_MOVE;
}

enum verb order_draw(struct lane *l)
{
    unsigned all = 0, verb = 0;

    for (unsigned i = 0; i < VERBS; i++)
        all += weights[i];
    for (unsigned left = roll(l, all); left >= weights[verb]; verb++)
        left -= weights[verb];
    return verb;
}

/* One in that state if there is any; else the first, which always exists. */
static unsigned draw_node(struct lane *l, enum node_state state)
{
    unsigned first = roll(l, NODES);

    for (unsigned i = 0; i < NODES; i++)
        if (l->node[1 + (first + i) % NODES].state == state)
            return 1 + (first + i) % NODES;
    return 1;
}

static enum domain domain_of(const struct lane *l, const struct node *n)
{
    return lab_domain_of(l->lab, n->on);
}

static void want_size(struct order *o, unsigned nodes)
{
    o->number = nodes;
    for (unsigned i = 1; i <= NODES; i++)
        if (i > nodes)
            o->wanted[i] = NODE_GONE;
        else if (o->wanted[i] == NODE_GONE)
            o->wanted[i] = NODE_RUNS;
}

static void want_all(struct order *o, enum node_state state)
{
    for (unsigned i = 1; i <= NODES; i++)
        if (o->wanted[i] != NODE_GONE)
            o->wanted[i] = state;
}

static void begin_for_node(struct lane *l, struct order *o, struct machine *on,
                           enum node_state from, enum node_state to)
{
    o->number = draw_node(l, from);
    o->is_possible = l->node[o->number].state == from;
    if (o->verb != GUEST_REBOOT)
        o->wanted[o->number] = to;
    typed_begin(&o->typed, on, "%s %s-%u", verb_names[o->verb], l->env, o->number);
}

/* In another domain, it is that domain's operator who migrates a guest. */
static void begin_migration(struct lane *l, struct order *o)
{
    o->number = draw_node(l, roll(l, 2) ? NODE_RUNS : NODE_OFF);

    const struct node *n = &l->node[o->number];
    struct machine *on = lab_any_host(l->lab, domain_of(l, n), &l->dice), *to;
    do
        to = lab_any_host(l->lab, domain_of(l, n), &l->dice);
    while (to == n->on && l->lab->plan.hosts[domain_of(l, n)] > 1);

    o->is_possible = to != n->on;
    typed_begin(&o->typed, on, "migrate %s-%u %s", l->env, o->number, to->name);
}

static void begin_env_move(struct lane *l, struct order *o, struct machine *on)
{
    const struct node *n = &l->node[draw_node(l, NODE_RUNS)];

    o->to = !domain_of(l, n);
    o->is_possible = n->state == NODE_RUNS && !l->is_protected;
    typed_begin(&o->typed, on, "env move %s %s", l->env, domain_names[o->to]);
}

void order_begin(struct lane *l, struct order *o, enum verb verb)
{
    struct machine *on = lab_any_host(l->lab, HOME, &l->dice);

    *o = (struct order){verb, .is_possible = true};
    for (unsigned i = 1; i <= NODES; i++)
        o->wanted[i] = l->node[i].state;
    l->lab->commands++;

    switch (verb) {
    case ENV_CREATE:
        want_size(o, 1 + roll(l, NODES));
        typed_begin(&o->typed, on, "env create %s --guests %u --kernel vmlinuz --memory 64%s",
                    l->env, o->number, l->is_protected ? "" : " --allow away");
        break;
    case ENV_START:
    case ENV_STOP:
        want_all(o, verb == ENV_START ? NODE_RUNS : NODE_OFF);
        typed_begin(&o->typed, on, "%s %s", verb_names[verb], l->env);
        break;
    case ENV_RESIZE:
        want_size(o, 1 + roll(l, NODES));
        typed_begin(&o->typed, on, "env resize %s %u --yes", l->env, o->number);
        break;
    case ENV_REMOVE:
        want_size(o, 0);
        typed_begin(&o->typed, on, "env remove %s --force", l->env);
        break;
    case ENV_MOVE: begin_env_move(l, o, on); break;
    case GUEST_START: begin_for_node(l, o, on, NODE_OFF, NODE_RUNS); break;
    case GUEST_STOP: begin_for_node(l, o, on, NODE_RUNS, NODE_OFF); break;
    case GUEST_REBOOT: begin_for_node(l, o, on, NODE_RUNS, NODE_RUNS); break;
    case MIGRATE: begin_migration(l, o); break;
    case GUESTS_ALL:
        typed_begin(&o->typed, lab_any_host(l->lab, roll(l, 3) ? HOME : AWAY, &l->dice),
                    "guests --all");
        break;
    case ENV_PROTECT: typed_begin(&o->typed, on, "env protect %s", l->env); break;
    case VERBS: break;
    }
}

/* ---- success ---- */

static bool leaves_one_behind(const struct lane *l, const struct order *o)
{
    for (const struct node *n = &l->node[1]; n <= &l->node[NODES]; n++)
        if (n->state == NODE_RUNS && domain_of(l, n) != o->to)
            return true;
    return false;
}

static bool lists(const struct lane *l, const struct order *o, unsigned number)
{
    char name[NODE_TEXT], row[NODE_TEXT + 2];

    node_name(l->env, number, name);
    snprintf(row, sizeof row, "\n%s ", name);
    return strstr(o->typed.said, row);
}

/* The home lists all nodes, and the other domain those that it has. A list may lack some only if it
 * names a host whose guests are missing. */
static const char *fault_of_list(const struct lane *l, const struct order *o, bool is_alone)
{
    bool is_at_home = lab_domain_of(l->lab, o->typed.on) == HOME;
    bool names_missing_host = strstr(o->typed.said, "violin: ");

    for (unsigned i = 1; i <= NODES && (is_at_home || is_alone); i++) {
        const struct node *n = &l->node[i];
        bool belongs = n->state != NODE_GONE && (is_at_home || domain_of(l, n) == AWAY);

        if (belongs && !lists(l, o, i) && !names_missing_host)
            return "the list lacks a node";
        if (!belongs && lists(l, o, i))
            return "the list has a node that isn't there";
    }
    return NULL;
}

const char *order_left_undone(const struct lane *l, const struct order *o,
                              const struct node *before, bool is_alone)
{
    const struct node *n = &l->node[o->number];

    for (unsigned i = 1; i <= NODES; i++)
        if (l->node[i].state != o->wanted[i])
            return "a node isn't as it was ordered";

    if (o->verb == GUESTS_ALL)
        return fault_of_list(l, o, is_alone);
    if (!is_alone)
        return NULL;
    if (o->verb == ENV_MOVE && leaves_one_behind(l, o))
        return "a running node was left behind";
    bool may_have_failed_over = l->is_protected && l->lab->troubled_at >= o->typed.began;
    if (may_have_failed_over)
        return NULL;
    if (o->verb == MIGRATE && strcmp(strrchr(o->typed.line, ' ') + 1, n->on->name) != 0)
        return "the node is on another host";
    if (o->verb == GUEST_REBOOT && n->domid == before[o->number].domid)
        return "the node hasn't rebooted";
    return NULL;
}
