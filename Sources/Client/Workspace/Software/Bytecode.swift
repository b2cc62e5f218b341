import FileTrees
import Glibc
import OperatingSystem

/// Maintains a cache of `.pyc` files, which are uploaded in place of the `.pyc` files in an
/// installed folder.
///
/// A task cannot write `.pyc` files, so it would recompile missing ones at every start. The
/// folder's own change whenever Python runs, so uploading them would make a new tree each time.
enum Bytecode {
    /// Copies valid `.pyc` files, compiles the others, and removes stale ones.
    ///
    /// Source: PEP 552, "Deterministic pycs", for the header.
    private static let script = #"""
        import functools, importlib.util, os, py_compile, struct, sys, warnings

        make_folder = functools.lru_cache(None)(functools.partial(os.makedirs, exist_ok=True))

        def read_current(compiled: str, source: os.stat_result, is_whole: bool) -> bytes:
            flags = struct.pack("<I", 0) if sys.version_info >= (3, 7) else b""
            stamp = struct.pack("<II", int(source.st_mtime) % 2**32, source.st_size % 2**32)
            header = importlib.util.MAGIC_NUMBER + flags + stamp
            try:
                with open(compiled, "rb", buffering=0) as file:
                    content = file.read(-1 if is_whole else len(header))
            except OSError:
                return b""
            return content if content.startswith(header) else b""

        def update(source: str, own: str, target: str) -> None:
            if not (os.path.isfile(source) and os.access(source, os.R_OK)):
                return
            status = os.stat(source)
            if target in cached and read_current(target, status, False):
                return
            make_folder(target.rpartition("/")[0])
            content = read_current(own, status, True)
            if content:
                with open(target + ".new", "wb", buffering=8192) as file:
                    os.fchmod(file.fileno(), os.stat(own).st_mode)
                    file.write(content)
                os.replace(target + ".new", target)
            else:
                try:
                    py_compile.compile(source, target, doraise=True)
                except py_compile.PyCompileError:
                    return  # Packages hold templates, and examples of bad syntax.
            os.utime(target, ns=(status.st_mtime_ns, status.st_mtime_ns))

        top, cache, listing, cores = sys.argv[1:]
        warnings.simplefilter("ignore")
        os.umask(0o022)
        with open(listing, "rb") as file:
            names = [os.fsdecode(name) for name in file.read().split(b"\0") if name]
        pairs = zip(names, map(importlib.util.cache_from_source, names))
        jobs = [(f"{top}/{py}", f"{top}/{pyc}", f"{cache}/{pyc}") for py, pyc in pairs]
        targets, cached = {job[2] for job in jobs}, set()
        os.makedirs(cache, exist_ok=True)
        for folder, _, files in os.walk(cache, topdown=False):
            found = {f"{folder}/{name}" for name in files}
            cached |= found
            for stale in found - targets:
                os.remove(stale)
            if folder != cache and not os.listdir(folder):
                os.rmdir(folder)
        for worker in range(int(cores)):
            if os.fork() == 0:
                # Runs of neighbours, so that the workers seldom wait for one folder's lock.
                for first in range(32 * worker, len(jobs), 32 * int(cores)):
                    for job in jobs[first : first + 32]:
                        update(*job)
                sys.exit()
        sys.exit(any([os.wait()[1] for _ in range(int(cores))]))
        """#

    static func isSource(_ path: TreePath) -> Bool {
        path.bytes.suffix(3).elementsEqual(".py".utf8)
    }

    /// Updates the cached `.pyc` files for these source files; blocks the thread.
    ///
    /// - Returns: The error message; `nil` on success.
    static func update(
        _ cache: SoftwareCache, for files: [TreePath], in folder: String, with interpreter: String
    ) -> String? {
        guard let listing = cache.write(listing: files.flatMap { $0.bytes + [0] }) else {
            return "cannot write to the client's cache: \(errorText())"
        }
        // Ignore user site-packages and `.pth` files, and don't write to the environment.
        let words = [interpreter, "-I", "-S", "-B", "-c", script]
        let cores = "\(max(sysconf(Int32(_SC_NPROCESSORS_ONLN)), 1))"
        var variables: [String: String] = [:]
        variables["LD_LIBRARY_PATH"] = getenv("LD_LIBRARY_PATH").map { String(cString: $0) }
        do {
            let python = try ProgramResult(
                running: words + [folder, cache.bytecodePath, listing, cores],
                environment: variables)
            return python.code == 0 ? nil : python.errors.last ?? "no message"
        } catch {
            return error.cause
        }
    }
}
