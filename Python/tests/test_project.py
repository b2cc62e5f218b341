"""An executor in a folder with a magpie.toml."""

import os
import subprocess
from pathlib import Path

import pytest

import magpie
from magpie._project import Project


@pytest.fixture
def top(project, client, monkeypatch):
    subprocess.run(["git", "init", "-q"], check=True)
    Path(".gitignore").write_text("data/\nresults/\nwandb/\nmlruns/\n")
    for folder in ("data", "results", "src"):
        Path(folder).mkdir()
    Path("data/rows").write_text("1")
    subprocess.run(client.command_line("init"), check=True)
    monkeypatch.chdir("src")
    return project


@pytest.mark.parametrize("options", [{}, {"max_tasks_per_child": 1}, {"download": "../results"}])
def test_a_call_has_the_data_the_subfolder_and_the_variables(top, monkeypatch, options):
    def work():
        text = Path("../data/rows").read_text() + os.environ["SEED"]
        Path("../results/out").write_text(text)
        return Path.cwd().name

    monkeypatch.setenv("SEED", "3")
    with magpie.Executor(1, **options) as cluster:
        assert cluster.submit(work).result() == "src"
        assert (top / "results/out").read_text() == "13"
        (top / "data/rows").write_text("2")
        monkeypatch.setenv("SEED", "8")
        cluster.submit(work).result()
        assert (top / "results/out").read_text() == "23"


def test_a_call_has_the_paths_of_its_caller(top, monkeypatch):
    Path("helper.py").write_text("def place():\n    return __file__\n")
    monkeypatch.syspath_prepend(Path.cwd())

    def work():
        import helper

        Path("../results/best").write_text("1")
        os.symlink(Path("../results/best").resolve(), "../results/latest")
        return Path.cwd(), Path.home(), helper.place()

    with magpie.Executor(1, download="../results/latest") as cluster:
        found = cluster.submit(work).result()
    assert found == (Path.cwd(), Path.home(), str(Path("helper.py").resolve()))
    assert (top / "results/latest").read_text() == "1"


def test_calls_read_and_write_named_paths_in_the_home(top, tmp_path_factory, monkeypatch, capfd):
    def copy(name):
        (runs / name).write_text((runs / "seed").read_text())

    monkeypatch.setenv("HOME", str(tmp_path_factory.mktemp("home")))
    (runs := Path.home() / "runs").mkdir()
    (runs / "seed").write_text("1")
    with magpie.Executor(home_path=runs) as cluster:
        cluster.submit(copy, "a").result()
        list(cluster.map(copy, "bc"))
        assert [(runs / name).read_text() for name in "abc"] == ["1"] * 3
    with magpie.Executor(1, env={"OUT": str(runs)}) as cluster:
        cluster.submit(copy, "d").result()
        cluster.submit((Path.home() / "unnamed").write_text, "2").result()
    assert [(runs / "d").read_text(), (Path.home() / "unnamed").read_text()] == ["1", "2"]
    capfd.readouterr()
    with magpie.Executor(1) as cluster:
        cluster.submit(os.getpid).result()
    assert "has no file" not in capfd.readouterr().err


@pytest.mark.skipif(not os.access("/dev/fuse", os.W_OK), reason="the node needs /dev/fuse")
@pytest.mark.parametrize("options", [{}, {"max_tasks_per_child": 1}])
def test_what_a_call_looked_for_is_named(top, tmp_path_factory, monkeypatch, capfd, options):
    def setting():
        return (Path.home() / ".tool.conf").exists()

    monkeypatch.setenv("HOME", str(tmp_path_factory.mktemp("home")))
    (path := Path.home() / ".tool.conf").write_text("1")
    with magpie.Executor(1, **options) as cluster:
        assert not cluster.submit(setting).result()
        assert not any(cluster.map(lambda _: setting(), range(2)))
    errors = capfd.readouterr().err
    assert errors.count("a worker looked for ~/.tool.conf") == 1
    assert f'pass home_path=["{path}"]' in errors
    with magpie.Executor(1, home_path=[path]) as cluster:
        assert cluster.submit(setting).result()
    assert "looked for" not in capfd.readouterr().err


def test_a_caller_that_logs_to_a_tracker_keeps_its_worker(top, lasting_workers, capfd):
    with magpie.Executor(1) as cluster:
        workers = set()
        for number in range(4):
            workers.add(cluster.submit(os.getenv, "MAGPIE_TASK_ID").result())
            for tracker in ("wandb", "mlruns"):
                Path(f"{tracker}/run-{number}").mkdir(parents=True)
                Path(f"{tracker}/run-{number}/history").write_text("1")
    assert len(workers) == 1
    assert "outside the project" not in capfd.readouterr().err


def test_the_file_outranks_the_default_core_and_an_argument_outranks_the_file(top, client):
    (top / "magpie.toml").write_text("cpus = 0.25\nbest-effort = true\n")
    for options, cores in ({}, 0.25), ({"cpus": 0.5}, 0.5):
        with magpie.Executor(1, **options) as cluster:
            task = cluster.submit(os.getenv, "MAGPIE_TASK_ID").result()
        assert client.status(task).json["spec"]["cpus"] == cores


@pytest.mark.parametrize(
    ("line", "options"), [("gpus = 1", {"gpu_memory": "8G"}), ('gpu-memory = "8G"', {"gpus": 1})]
)
def test_a_gpu_argument_replaces_the_other_gpu_key_of_the_file(top, client, line, options):
    (top / "magpie.toml").write_text(f"cpus = 2\n{line}\n")
    found = Project.find(client.command_line("init")[0], options)
    assert found.with_defaults(options) == {"cpus": "2", **options}


def test_here_false_ignores_the_project(top, client):
    with magpie.Executor(1, here=False) as cluster:
        assert not cluster.submit(os.path.exists, "/work/data").result()
    command = ["test", "-e", "/work/data"]
    assert client.wait(client.submit(command, here=False)).exit_code == 1
    assert client.wait(client.submit(command)).exit_code == 0


@pytest.mark.parametrize("is_listed", [False, True])
def test_all_tasks_of_an_executor_have_one_version_of_a_data_set(top, client, tmp_path, is_listed):
    def put(text):
        (source / "file").write_text(text)
        subprocess.run(client.command_line("data", "put", "versions", str(source)), check=True)

    def read():
        return Path(top, "set/file").read_text()

    (source := tmp_path / "source").mkdir()
    put("old")
    if is_listed:
        with (top / "magpie.toml").open("a") as file:
            file.write('data = ["versions:set"]\n')
    options = {} if is_listed else {"data": f"versions:{top}/set"}
    with magpie.Executor(max_tasks_per_child=1, **options) as cluster:
        assert cluster.submit(read).result() == "old"
        put("new")
        assert cluster.submit(read).result() == "old"
    with magpie.Executor(**options) as cluster:
        assert cluster.submit(read).result() == "new"
