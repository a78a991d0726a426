"""Plans the start of a compose project that a test describes."""

import json

from coreto.projects.compose.plan import ProjectLimits, RunPlan

NETWORK = {"networks": {"default": None}}


def planned(folder, /, traits=None, top=None, **services):
    services = {name: {"image": "any", **NETWORK, **service} for name, service in services.items()}
    model = {"name": "group", "services": services, **(top or {})}
    return RunPlan(model, folder.resolve(), "run", folder, ProjectLimits(memory_mib=100, processes=50), traits)


def written(plan, held=()):
    return json.loads(plan.run_file({"default": "10.0.0.2"}, held))


def bind(source, target, **more):
    return {"type": "bind", "source": str(source), "target": target, **more}
