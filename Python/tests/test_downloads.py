"""A worker must select the same files for `download` as a node does for `--download`."""

import json
import os
import subprocess
from pathlib import Path

import pytest

import magpie
from magpie._worker.patterns import DownloadPattern

# Tests/FileTreesTests/DownloadPatternTests.swift holds the client and the node to the same cases.
CASES = json.loads(Path(__file__).with_name("download_patterns.json").read_bytes())

# The node selects the files of a call that has its own task.
in_worker_and_own_task = pytest.mark.parametrize("calls_per_process", [None, 1])


@pytest.mark.parametrize("case", CASES, ids=lambda case: case["pattern"])
def test_a_pattern_matches_as_in_the_shared_table(case):
    pattern = DownloadPattern(case["pattern"])
    matches = [
        path
        for path in case["matches"] + case["misses"]
        if pattern.matches(path.rstrip("/"), is_folder=path.endswith("/"))
    ]
    assert matches == case["matches"]


def test_matching_does_not_take_exponential_time():
    assert not DownloadPattern("*a" * 60 + "b*").matches("a" * 200, is_folder=True)
    assert not DownloadPattern("**/a/" * 60 + "b").matches("a/" * 200 + "a", is_folder=True)


@in_worker_and_own_task
def test_matches_come_back_with_their_journals_and_link_targets(project, calls_per_process):
    Path("runs").mkdir()
    Path("results").symlink_to("runs")
    script = """
        mkdir -p empty models/2; ln -s models/2 best; ln -s best latest; ln -s . top
        touch out1.csv outx.csv e1 a.db a.db-wal b.db-wal results/rows models/1 models/2/weights
    """
    patterns = ["out[[:digit:]].csv", "e*/", "a.db", "results/rows", "latest/", "top"]
    with magpie.Executor(1, download=patterns, max_tasks_per_child=calls_per_process) as cluster:
        assert cluster.submit(os.system, script).result() == 0
    expected = "a.db a.db-wal best empty latest models out1.csv results runs top"
    assert sorted(os.listdir()) == expected.split()
    assert (os.listdir("runs"), os.listdir("models")) == (["rows"], ["2"])
    assert os.listdir("latest") == ["weights"]


@in_worker_and_own_task
def test_a_project_takes_absolute_patterns_and_any_subfolder(
    project, client, monkeypatch, calls_per_process
):
    subprocess.run(client.command_line("init"), check=True)
    (project.parent / "link").symlink_to(project)
    (folder := project / "[a]\\b").mkdir()
    monkeypatch.chdir(folder)
    patterns = ["relative", project / "absolute", project.parent / "link/linked"]
    with magpie.Executor(1, download=patterns, max_tasks_per_child=calls_per_process) as cluster:
        cluster.submit(os.system, "touch relative other ../absolute ../linked").result()
    assert os.listdir() == ["relative"]
    assert (project / "absolute").exists() and (project / "linked").exists()


@pytest.mark.parametrize("is_project", [True, False])
def test_an_input_that_a_call_moves_is_named_at_once(project, client, capsys, is_project):
    if is_project:
        subprocess.run(client.command_line("init"), check=True)
    (project / "inbox").mkdir()
    (project / "inbox/a").touch()
    with magpie.Executor(1) as cluster:
        cluster.submit(os.rename, "inbox/a", "done").result()
        assert "a call removed inbox/a;" in capsys.readouterr().err
    assert "inbox/a" not in capsys.readouterr().err
    assert (project / "inbox/a").exists() and (project / "done").exists()
