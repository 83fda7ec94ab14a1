import BrokerRuntime
import CommitLog
import Glibc
package import Metadata
package import MetadataLog
import Vocabulary

/// `needletail format`: makes empty log directories those of a broker, and brokers the first voters of a cluster.
///
/// Never overwrites. Either all is written that was asked for, or, unless a disk fails in between, nothing; after that
/// the same command again completes it: directories that have their identity keep it.
package struct StorageFormat {
    package enum Voters: Equatable, Sendable {
        /// All members that may vote. If the cluster has other voters and its id is known, `configured` instead.
        case members
        /// Those of each member's `controller.quorum.voters`; see `StaticVoters`.
        case configured
        /// The only member, whatever `controller.quorum.bootstrap.servers` lists. Other voters are added later.
        case standalone
        case given([QuorumVoter])
        /// The members join a cluster that is there, and learn of its voters from it.
        case none
    }

    /// One broker, by its configuration.
    package struct Member: Sendable {
        /// The file's name, for messages.
        package let file: String
        package let settings: BrokerSettings

        package init(file: String, settings: BrokerSettings) {
            self.file = file
            self.settings = settings
        }
    }

    /// Nil: what the files say, or else a new one.
    package var clusterID: String?
    package var voters = Voters.members
    /// Of a broker that is formatted already, only added directories are formatted; else it is a problem.
    package var ignoresFormatted = false
    /// The first users of a new cluster; see `ScramArgument`.
    package var scramUsers: [ScramUserCredential] = []

    package init() {}

    /// - Returns: what was done, in lines for the operator.
    /// - Throws: all that is wrong.
    package func run(
        _ members: [Member], using generator: inout some RandomNumberGenerator
    ) throws(SettingsProblems) -> [String] {
        var format = self
        let knowsClusterID =
            clusterID != nil || members.contains { $0.settings.clusterID != nil }
            || ignoresFormatted && members.allSatisfy { (try? $0.isFormatted()) == true }
        if voters == .members, knowsClusterID, FormatCheck.isPartOfCluster(members) { format.voters = .configured }
        return try format.format(members, using: &generator)
    }

    private func format(
        _ members: [Member], using generator: inout some RandomNumberGenerator
    ) throws(SettingsProblems) -> [String] {
        let storages = try members.map { member throws(SettingsProblems) in try FormatStorage(member) }
        try refuse(FormatCheck.problems(storages.map(\.member), voters))
        let kept = storages.filter(\.isFormatted)
        let fresh = storages.filter { !$0.isFormatted }
        try refuse(problems(kept: kept, fresh: fresh))
        let leftAlone = kept.map(\.leftAloneLine)
        if fresh.isEmpty {
            guard try lockFormatted(kept) else { return leftAlone }
            var lines: [String] = []
            for storage in kept { lines += try storage.formatAddedDirectories(using: &generator) }
            return lines
        }
        for storage in fresh { try storage.member.settings.checkDurableDirectories() }
        let clusterID = try commonClusterID(storages) ?? UUID128(using: &generator).description
        for storage in fresh { storage.choose(clusterID, own(storage, clusterID), using: &generator) }
        try refuse(storages.flatMap(\.ownerProblems))
        let mayRejoin = voters != .members && voters != .standalone
        try refuse(fresh.flatMap { $0.problems(own($0, clusterID), mayRejoin: mayRejoin && !$0.member.settings.broker.quorum.isAlone) })
        let warnings = try checkUsers(fresh.map(\.member))
        for storage in storages { try storage.lock() }
        let set: [QuorumVoter] =
            switch voters {
            case .members, .standalone: fresh.compactMap(\.voter)
            case .given, .configured: fresh.map { listedVoters($0, clusterID) }.first { !$0.isEmpty } ?? []
            case .none: []
            }
        for storage in fresh { try storage.writeIdentities() }
        for storage in fresh {
            let isInitial = !storage.hasUsedLaterDirectory && set.contains { $0.id.value == storage.member.settings.nodeID }
            let known = isInitial ? set : []
            try storage.writeUsers(BootstrapUsers(users: scramUsers, isInitialVoter: !known.isEmpty))
            try storage.writeVoters(known)
        }
        return leftAlone + fresh.flatMap(\.formattedLines) + (set.isEmpty ? [] : warnings) + userLines(isNewCluster: !set.isEmpty) + [Self.line(of: set, clusterID)]
    }

    /// Where the voters are formatted one by one, another may have the users, or the cluster may exist already.
    /// - Returns: the warning for that case.
    private func checkUsers(_ members: [Member]) throws(SettingsProblems) -> [String] {
        let reasons = members.filter(\.settings.broker.quorum.mayVote).map { (file: $0.file, text: ScramRequirement.reason($0.settings)) }
        guard scramUsers.isEmpty, reasons.allSatisfy({ $0.text != nil }), let (file, reason) = reasons.first, let reason else { return [] }
        let problem = SettingsProblem(
            place: file,
            message: "\(reason), so a new cluster needs users. Add them with --add-scram 'SCRAM-SHA-512=[name=NAME,password=PASSWORD]'")
        if voters == .members || voters == .standalone { try refuse([problem]) }
        return ["Warning: \(problem)."]
    }

    private func userLines(isNewCluster: Bool) -> [String] {
        if scramUsers.isEmpty { return [] }
        let names = Set(scramUsers.map(\.user.exact)).sorted().map(\.text).joined(separator: ", ")
        return [
            isNewCluster
                ? "The cluster starts with these SCRAM users: \(names)."
                : "These SCRAM users can log in only until the broker has joined the cluster: \(names)."
        ]
    }

    /// Refuses directories that are in use, or that the start after `--ignore-formatted` should not touch.
    /// - Returns: whether all are locked.
    private func lockFormatted(_ storages: [FormatStorage]) throws(SettingsProblems) -> Bool {
        // Another broker's directory gets no lock file. The start refuses it.
        guard storages.allSatisfy(\.ownerProblems.isEmpty) else { return false }
        for storage in storages {
            do { _ = try commonClusterID([storage]) } catch {
                // A start script that formats a whole cluster may draw a new cluster id each time.
                if storages.count > 1 || storage.member.settings.broker.quorum.isAlone { return false }
                throw error
            }
        }
        for storage in storages where storage.hasAddedDirectories { try storage.member.settings.checkDurableDirectories() }
        for storage in storages { try storage.lock() }
        return true
    }

    /// The voter that a member was said to be.
    private func own(_ storage: FormatStorage, _ clusterID: String) -> QuorumVoter? {
        listedVoters(storage, clusterID).first { $0.id.value == storage.member.settings.nodeID }
    }

    /// The voters whose directory ids are fixed before any directory is formatted.
    private func listedVoters(_ storage: FormatStorage, _ clusterID: String) -> [QuorumVoter] {
        // Such a node only joins. Voters whose metadata volumes are all missing would otherwise start an empty
        // cluster, and set their partitions aside.
        if storage.hasUsedLaterDirectory { return [] }
        let settings = storage.member.settings
        switch voters {
        case .given(let given): return given
        case .configured:
            let listed = StaticVoters(settings).voters(for: settings.nodeID, clusterID: clusterID)
            // The metadata log moves to another directory, which needs an id of its own.
            return listed.contains { storage.hasLaterDirectory($0.directory) } ? [] : listed
        case .members, .standalone, .none: return []
        }
    }

    private func refuse(_ problems: [SettingsProblem]) throws(SettingsProblems) {
        if !problems.isEmpty { throw SettingsProblems(problems: problems) }
    }

    private func problems(kept: [FormatStorage], fresh: [FormatStorage]) -> [SettingsProblem] {
        if !ignoresFormatted {
            return kept.map { storage in
                SettingsProblem(
                    place: storage.member.file,
                    message:
                        "\(storage.leftAloneWhy); nothing was changed. Use --ignore-formatted to skip "
                        + "formatted directories")
            }
        }
        if voters == .standalone, let storage = fresh.first, !storage.member.settings.broker.quorum.isAlone {
            let message =
                "after the loss of this volume, a script that repeats --standalone would start a second cluster with the same id. "
                + "Run it once without --ignore-formatted, and use --no-initial-voters in the script"
            return [SettingsProblem(place: storage.member.file, message: message)]
        }
        guard !kept.isEmpty, !fresh.isEmpty, voters == .members else { return [] }
        // The first voters of one cluster must all be told the same set, or two quorums would think that they are it.
        return fresh.map { storage in
            SettingsProblem(
                place: storage.member.file,
                message:
                    "cannot form a new cluster with \(kept[0].member.file), which is "
                    + "already formatted. To join its cluster, use --cluster-id \(kept[0].clusterID ?? "ID") "
                    + "--no-initial-voters. To start over, delete the log directories of all these brokers")
        }
    }

    /// What the command line, the files and directories that have an identity already say of it.
    private func commonClusterID(_ storages: [FormatStorage]) throws(SettingsProblems) -> String? {
        var known: (id: String, place: String)? = clusterID.map { ($0, "--cluster-id") }
        for storage in storages {
            for (id, place) in storage.clusterIDs {
                guard let other = known else {
                    known = (id, place)
                    continue
                }
                if other.id != id {
                    throw SettingsProblems(place: place, message: "cluster.id is \(id), but \(other.place) has \(other.id)")
                }
            }
        }
        return known?.id
    }

    private static func line(of voters: [QuorumVoter], _ clusterID: String) -> String {
        if voters.isEmpty {
            return "Cluster \(clusterID); the broker discovers the voters when it joins."
        }
        let names = voters.sorted { $0.id < $1.id }.map(\.text)
        return
            "Cluster \(clusterID) with \(names.count == 1 ? "the voter" : "the voters") \(names.joined(separator: ","))"
    }
}

extension QuorumVoter {
    /// `1@127.0.0.1:9093:3Db5QLSqSZieL3rJBUUegA`, as Kafka's tools write it.
    package init?(_ text: String) {
        guard let colon = text.lastIndex(of: ":"),
            let directory = UUID128(String(text[text.index(after: colon)...])),
            let place = QuorumSettings.Place(voter: String(text[..<colon])), let id = place.id
        else { return nil }
        self.init(id: id, directory: directory, host: place.host, port: place.port)
    }

    package var text: String {
        "\(id)@\(Listener(name: "", host: host, port: port).address):\(directory)"
    }
}

extension StorageFormat.Member {
    /// Only reads the directories.
    package func isFormatted() throws(SettingsProblems) -> Bool { try FormatStorage(self).isFormatted }
}
