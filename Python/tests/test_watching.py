import pytest

from magpie._worker.watching import Watch


@pytest.mark.parametrize("has_inotify", [True, False])
def test_changes_are_found_with_and_without_inotify(tmp_path, has_inotify):
    def changes():
        return {path.removeprefix(f"{tmp_path}/") for path in watch.changes()}

    (tmp_path / "old").touch()
    watch = Watch([str(tmp_path)], skips=lambda path: path.endswith("skipped"))
    if not has_inotify:
        watch.close()
    (tmp_path / "skipped").touch()
    assert changes() == set()
    (tmp_path / "a").mkdir()
    (tmp_path / "old").rename(tmp_path / "a/file")
    assert changes() == {"old", "a", "a/file"}
    (tmp_path / "a").rename(tmp_path / "b")
    assert changes() >= {"a", "b", "b/file"}
    (tmp_path / "b/file").write_text("text")
    assert changes() == {"b/file"}
    watch.close()
