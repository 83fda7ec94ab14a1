import Messages
import Metadata
import Testing
import Vocabulary

struct UpgradeTypeTests {
    @Test(arguments: [(Int8(1), ErrorCode.none), (0, .invalidUpdateVersion), (4, .invalidUpdateVersion)])
    func `only known upgrade types are accepted`(type: Int8, expected: ErrorCode) throws {
        var update = UpdateFeaturesRequest.FeatureUpdateKey()
        update.feature = MetadataVersion.feature
        update.maxVersionLevel = MetadataVersion.latest.rawValue
        update.upgradeType = type
        var request = UpdateFeaturesRequest()
        request.featureUpdates = [update]
        #expect(try BrokerHarness().ask(request).errorCode == expected.rawValue)
    }
}
