import Admin
import Messages
import Testing
import Vocabulary

struct CordonTests {
    @Test(arguments: [
        (["open"], true, false), (["open", "cordoned"], true, false), (["open", "offline"], true, false),
        (["cordoned"], false, true), (["cordoned", "offline"], false, true), (["offline"], false, false),
    ])
    func `an offline directory neither accepts replicas nor hides a cordon`(
        directories: [String], acceptsReplicas: Bool, isCordoned: Bool
    ) {
        var response = DescribeLogDirsResponse()
        response.results = directories.map { state in
            var result = DescribeLogDirsResponse.DescribeLogDirsResult()
            result.errorCode = state == "offline" ? ErrorCode.kafkaStorageError.rawValue : 0
            result.isCordoned = state == "cordoned"
            return result
        }
        #expect(response.acceptsReplicas == acceptsReplicas)
        #expect(response.isCordoned == isCordoned)
    }
}
