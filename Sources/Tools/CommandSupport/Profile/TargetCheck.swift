import ClientRuntime
import Messages
import Synchronization
package import Wire

/// What a request does to a cluster.
package enum Impact: Comparable {
    case readOnly, change, destructive

    /// Sessions classify every request, so that a new command cannot forget to, and a dry run never asks.
    package init(_ request: some RequestMessage) {
        switch request {
        case is DeleteTopicsRequest, is DeleteRecordsRequest, is DeleteGroupsRequest, is DeleteAclsRequest,
            is UnregisterBrokerRequest, is RemoveRaftVoterRequest, is WriteTxnMarkersRequest,
            is InitProducerIdRequest, is ExpireDelegationTokenRequest, is AlterUserScramCredentialsRequest,
            is DeleteUserRequest, is OffsetDeleteRequest:
            self = .destructive
        case let request as OffsetCommitRequest: self = request.memberId.isEmpty ? .destructive : .change
        case let request as AlterShareTasksRequest: self = request.redrives ? .change : .destructive
        case let request as ElectLeadersRequest: self = request.electionType == 0 ? .change : .destructive
        case let request as UpdateFeaturesRequest: self = request.validateOnly ? .readOnly : .destructive
        case let request as RestoreClusterRequest:
            self =
                request.validateOnly
                ? .readOnly : request.originalIsGone || request.resetsBucket ? .destructive : .change
        case let request as SchemaRegistryRequest:
            let isQuery =
                request.method == "GET" || request.path.first == "compatibility"
                || request.parameters.contains { $0.name == "validateOnly" && $0.value == "true" }
            self = request.method == "DELETE" ? .destructive : isQuery ? .readOnly : .change
        case let request as CreateTopicsRequest: self = request.validateOnly ? .readOnly : .change
        case let request as IncrementalAlterConfigsRequest:
            let words = request.resources.flatMap(\.configs).flatMap { $0.name.split(separator: ".") }
            let mayDeleteRecords =
                words.contains("retention") || words.contains("cleanup") || words.contains("remote")
                || words.contains("demotion")
            self = request.validateOnly ? .readOnly : mayDeleteRecords ? .destructive : .change
        case let request as CreatePartitionsRequest: self = request.validateOnly ? .readOnly : .change
        case is AlterPartitionReassignmentsRequest, is CreateAclsRequest,
            is AlterClientQuotasRequest, is AddRaftVoterRequest, is CreateDelegationTokenRequest,
            is RenewDelegationTokenRequest, is AlterShareGroupOffsetsRequest, is AlterBalanceRequest,
            is AlterReplicaLogDirsRequest, is AlterMaintenanceRequest, is AlterJoinTokensRequest:
            self = .change
        default: self = .readOnly
        }
    }
}

/// Keeps a command from changing a cluster that the user does not have in mind.
package struct TargetCheck {
    private let config: CommandConfigOption
    private let address: String

    /// By address, so that a command with several requests or sessions asks once.
    private static let accepted: Mutex<[String: Impact]> = Mutex([:])

    package init(_ config: CommandConfigOption, address: String) {
        self.config = config
        self.address = address
    }

    /// Names the cluster unless the command line does. The current profile is shared by all terminals and scripts,
    /// so a destructive change through it also needs confirmation.
    /// - Throws: `ExitCode` after the refusal was printed.
    package func allow(_ impact: Impact) throws {
        let before = Self.accepted.withLock { $0[address] } ?? .readOnly
        guard impact > before else { return }
        let selected = try config.selectedProfile()
        if let selected, selected.origin == .current, impact == .destructive {
            guard Confirmation.hasTerminal else {
                throw Failure.failed(
                    "a destructive change through \(selected) (\(address)) needs confirmation; "
                        + "pass --profile \(selected.name), or set \(ProfileSelection.variable)")
            }
            try Confirmation.require("This is a destructive change to \(address), through \(selected).")
        } else if before == .readOnly, let selected, selected.origin != .option {
            complain("using \(selected): \(address)")
        } else if before == .readOnly, let overridden = try config.overriddenProfile() {
            let source = config.commandConfig == nil ? ProfileSelection.competingVariable : nil
            complain(
                "warning: using \(address), because \(source ?? "--command-config") overrides \(overridden)")
        }
        Self.accepted.withLock { $0[address] = impact }
    }

    /// For a command that has checked that its requests only add, although they could also replace.
    package func allowAdditions() throws {
        try allow(.change)
        Self.accepted.withLock { $0[address] = .destructive }
    }

    /// A command's own confirmation prompt, which names the cluster and so replaces that of `allow`.
    package func confirm(_ action: String) throws {
        let profile = try config.selectedProfile().map { ", through \($0)" } ?? ""
        let question: String = "\(action) on \(address)\(profile). This cannot be undone."
        try Confirmation.require(question)
        Self.accepted.withLock { $0[address] = .destructive }
    }
}
