import ArgumentParser
import ClientRuntime
import CommandSupport
import CommitLog
import Glibc
import Host
import NodeSetup
import Platform
import Ports
import Vocabulary

struct LogTruncate: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "truncate",
        abstract: "Remove the corrupt ends of a partition's segments, and keep a copy.",
        discussion: """
            For a partition whose only replica is offline. Stop the broker first. Each corrupt segment is \
            truncated before its first invalid batch, and the other segments stay. The removed bytes are saved \
            in a directory named *-truncated, from which 'needletail log replay' produces the valid batches again.

            Examples:
              needletail log truncate data/orders-0 --dry-run
              needletail log truncate data/orders-0
            """)

    @Argument(help: ArgumentHelp("A partition's directory.", valueName: "directory")) var path: String
    @Flag(help: "Show what would be removed, and change nothing.") var dryRun: Bool = false
    @Flag(help: "Truncate even if valid batches follow the corruption, or a transaction is open there.")
    var force: Bool = false

    func run() throws {
        let (root, partition) = try locate()
        try SetupOptions.reportingErrors { _ = try DataOwner.become(ownerOf: root) }
        do {
            let disk: any Disk = dryRun ? ReadOnlyDisk(root) : try lock(root)
            try apply(
                OfflineTruncation(partition, on: disk, now: SystemClock.timestamp()), of: partition, in: root)
        } catch let error as DiskError {
            throw Failure.failed("cannot truncate \(path): \(error)")
        }
    }

    private func apply(_ truncation: OfflineTruncation, of partition: TopicPartition, in root: String) throws
    {
        guard truncation.segmentCount > 0 else { throw Failure.failed("\(path) has no segments") }
        let corrupt = truncation.corruptSegments
        if corrupt.isEmpty { return print("no corruption in \(count(truncation.segmentCount, "segment"))") }
        for segment in corrupt {
            print(
                "\(segment.path): \(segment.reason), at position \(segment.removedBytes.lowerBound) and offset "
                    + "\(segment.offset); \(count(segment.removedBytes.count, "byte")) to remove, "
                    + "valid batches among them: \(segment.validBatchCount)")
        }
        let open = Set(corrupt.flatMap(\.openTransactions)).sorted()
        for start in open {
            print(
                "the transaction that starts at offset \(start) may lose its marker, and would then end with its producer's next one. "
                    + "Before that producer runs again, use 'needletail transaction abort --topic \(partition.topic) "
                    + "--partition \(partition.partition) --start-offset \(start)'")
        }
        if access(root + "/journal.properties", F_OK) == 0 {
            print(
                "the broker runs or has crashed, and its next start restores records from its journal. "
                    + "Let it start and stop cleanly first, or a replay may duplicate records")
        }
        if dryRun { return print("dry run: nothing was changed") }
        guard force || corrupt.allSatisfy({ $0.validBatchCount == 0 }) else {
            throw Failure.failed(
                "valid batches follow the corruption, so nothing was changed; pass --force to remove them too"
            )
        }
        guard force || open.isEmpty else {
            throw Failure.failed(
                "a transaction is open at the corruption, so nothing was changed; pass --force")
        }
        for segment in corrupt {
            print("truncated \(segment.path); saved the bytes in \(root)/\(try truncation.truncate(segment))")
        }
    }

    private func locate() throws -> (root: String, partition: TopicPartition) {
        guard let resolved = realpath(path, nil) else {
            throw Failure.failed("cannot read \(path): \(describe(errno))")
        }
        defer { free(resolved) }
        let names = String(cString: resolved).split(separator: "/")
        let root = "/" + names.dropLast().joined(separator: "/")
        guard let partition = LogDirectory.partition(owning: "\(names.last ?? "")/segment"),
            access(root + "/meta.properties", F_OK) == 0
        else {
            throw Failure.failed(
                "\(path) is not a partition's directory inside a log directory, such as data/orders-0")
        }
        guard partition != .clusterMetadata else {
            throw Failure.failed(
                "the metadata log cannot be truncated; a broker repairs it from the other voters")
        }
        return (root, partition)
    }

    private func lock(_ root: String) throws -> PosixDisk {
        // The broker must be able to delete the copy later.
        var owner = stat()
        if geteuid() == 0, stat(root + "/meta.properties", &owner) == 0, owner.st_uid != 0 {
            guard setegid(owner.st_gid) == 0, seteuid(owner.st_uid) == 0 else {
                throw Failure.failed("cannot act as the owner of \(root): \(describe(errno))")
            }
        }
        do throws(DiskError) { return try PosixDisk(root) } catch {
            guard error.operation == "lock", [.io(EAGAIN), .io(EACCES)].contains(error.reason) else {
                throw error
            }
            throw Failure.failed("\(root) is in use; stop the broker, or pass --dry-run")
        }
    }
}
