import Foundation
import TestSupport
import Testing

/// Results come home to a disk that has no symbolic links.
@Suite(
    .sharesCore, .needsContainers, .needs("mount.exfat-fuse", "mkfs.exfat"),
    .timeLimit(.minutes(30))
)
struct LinklessDiskTests {
    @Test func `on exFAT the files arrive, and what it cannot hold is named`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let shell = UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[0])
            try await shell.run(
                #"""
                PATH=$PATH:/usr/sbin
                truncate -s 16M image; mkfs.exfat image; mkdir stick
                device=$(losetup --find --show image)
                trap 'cd "$OWN/work"; umount stick; losetup --detach "$device"' EXIT
                mount.exfat-fuse "$device" stick
                cd stick
                exits 125 client run --name linked --here sh -c 'echo 1 >a; ln -s a latest; echo 2 >z'
                holds a 1; holds z 2; [ "$(ls | xargs)" = 'a z' ]
                said 'left out latest -> a, since .* has no links'
                hint=$(grep -o 'client cp .* FOLDER' "$OWN/errors")
                ${hint%FOLDER} "$OWN/other"
                [ "$(readlink "$OWN/other/latest")" = a ]
                exits 0 client run --here sh -c 'mkdir "at 9:05"; echo 3 >"at 9:05/b?"; echo 4 >zz'
                holds 'at 9：05/b？' 3; holds zz 4; said 'with full-width characters'
                """#)
        }
    }
}
