"""The commands and Dockerfiles that build a project's images, without an engine."""

import re

import pytest

from coreto.projects.compose.build_commands import build_jobs
from coreto.projects.compose.engine import ComposeError
from coreto.projects.compose.engine_traits import EngineTraits
from coreto.projects.compose.plan import ProjectLimits, RunPlan
from coreto.projects.compose.safety_checks import RefusedError


@pytest.fixture
def jobs_of(tmp_path):
    copy = tmp_path.resolve() / "copy"
    copy.mkdir()

    def jobs(builder="buildkit", secrets=None, **services):
        for name, service in services.items():
            (copy / name).mkdir(exist_ok=True)
            text = service.pop("text", "FROM base\n")
            (copy / name / "Dockerfile").write_bytes(text if isinstance(text, bytes) else text.encode())
            service["build"] = {"context": str(copy / name), **service.get("build", {})}
        plan = RunPlan(
            {"name": "group", "services": services, "secrets": secrets or {}}, copy, "run", copy, ProjectLimits()
        )
        return build_jobs(plan, EngineTraits(builder=builder), tmp_path / "build")

    jobs.copy = copy
    return jobs


def dockerfile(job):
    return (job.folder / "Dockerfile").read_bytes().decode()


def test_docker_build_options_cannot_inject_arguments_or_read_the_host_environment(jobs_of):
    secret, more = jobs_of.copy / "s,type=env,env=MARK", jobs_of.copy / '.${""}.'
    secret.write_text("theirs")
    build = {
        "args": {"A": "${x} y", "MARK": None, "BUILDKIT_SYNTAX": "other", "BUILDKIT_CACHE_MOUNT_NS": ""},
        "secrets": [{"source": "s"}], "additional_contexts": {"more": str(more)}, "cache_to": ["type=local,dest=/"],
        "tags": ["python:3.12"], "network": "none", "target": "last",
    }  # fmt: skip
    (job,) = jobs_of(secrets={"s": {"file": str(secret)}}, a={"build": build, "platform": "linux/amd64"})
    assert [re.sub("coreto-[0-9a-f]{16}$", "OWNER", one) for one in job.arguments] == [
        "build", f"--tag={job.image}", "--label=coreto.tap=image", f"--file={job.folder / 'Dockerfile'}",
        "--progress=plain", "--build-arg=A=${x} y", "--target=last", "--platform=linux/amd64", "--network=none",
        "--build-arg=BUILDKIT_CACHE_MOUNT_NS=OWNER", f"--build-context=more={more}", "--secret=id=s,src=secret-0",
        str(jobs_of.copy / "a"),
    ]  # fmt: skip
    assert (job.folder / "secret-0").read_text() == "theirs"


@pytest.mark.parametrize(
    "mount",
    ["type=cache,target=/c", "id=pip,type=cache,target=/c", '"target=/c,type=cache,id=pip"', "type=cache,\\\ndst=/c"],
)
def test_cache_mount_gets_a_project_specific_id(jobs_of, mount):
    (job,) = jobs_of("buildah", a={"text": f"FROM base\nRUN --mount={mount} --mount=type=secret,id=s true\n"})
    assert re.fullmatch("coreto-[0-9a-f]{16}-[0-9a-f]{8} s", " ".join(re.findall(r"id=([\w-]+)", dockerfile(job))))
    assert "=/c" in dockerfile(job)


@pytest.mark.parametrize(
    "text",
    [
        "# syntax=other/front\nFROM base",
        "\ufeff#!/bin/sh\n// Syntax = docker/dockerfile/other\n",
        ' {"syntax": "other/front"}',
        "FROM oci-archive:/beside.tar",
        "FROM base\nCOPY --from=dir:/beside a b",
    ],
)
def test_dockerfile_that_accesses_resources_outside_its_build_is_refused(jobs_of, text):
    with pytest.raises(RefusedError):
        jobs_of(a={"text": text})


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_harmless_dockerfile_keeps_its_lines(jobs_of, encoding):
    text = "# syntax=docker/dockerfile:1\r\n# ação\r\nFROM base AS dir\r\nCOPY --from=dir a b\r\nCMD { a; }\r\n"
    assert dockerfile(jobs_of(a={"text": text.encode(encoding)})[0]) == text.replace("\r\n", "\n")


@pytest.mark.parametrize("contexts", [{}, {"group-base": "service:base"}])
def test_dockerfile_based_on_another_services_image_is_rewritten_to_use_the_renamed_image(jobs_of, contexts):
    server = {"text": "FROM group-base:latest\n", "build": {"additional_contexts": contexts}}
    job, base = jobs_of("classic", server=server, base={})
    assert (dockerfile(job), job.base_images, base.base_images) == (f"FROM {base.image}\n", {base.image}, set())


def test_service_image_named_after_its_own_base_does_not_shadow_that_base_for_others(jobs_of):
    assert [dockerfile(job) for job in jobs_of(a={"image": "base"}, b={})] == ["FROM base\n"] * 2


@pytest.mark.parametrize(
    ("services", "reason"),
    [
        ({"a": {"text": "FROM group-b"}, "b": {"text": "FROM group-a"}}, "a, b have a circular build dependency"),
        ({"a": {"build": {"dockerfile": "Other"}}}, "a cannot be built: a/Other"),
        ({"a": {"build": {"secrets": [{"source": "s"}]}}}, "a cannot be built. Docker is building without BuildKit"),
    ],
)
def test_impossible_build_gives_a_one_sentence_error_before_starting(jobs_of, services, reason):
    with pytest.raises(ComposeError, match=reason):
        jobs_of("classic", **services)
