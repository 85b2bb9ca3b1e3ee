"""hook.py: brings rounds.so, Violin's hook into Xen's rounds, to a lab's hosts."""
import os
import shutil
import tempfile


def shared_hook(images, release):
    """Copies it into the shared folder, and returns its name there. None: the program was built without it."""
    system = images.dom0_of(release)
    folder = os.path.dirname(images.program) if system.own else system.path("build")
    name = images.shared_program(release) + ".so"
    for built in (os.path.join(folder, "rounds.so"), os.path.join(os.path.dirname(folder), "rounds.so")):
        if os.path.exists(built):
            with tempfile.TemporaryDirectory(dir=images.share) as apart:  # several hosts start at once
                os.replace(shutil.copy(built, apart), os.path.join(images.share, name))
            return name
    return None
