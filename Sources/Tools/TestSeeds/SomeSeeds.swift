import Foundation

/// The first eighth of a slow test's seeds, or all of them if the environment has `ALL_SEEDS=1`.
package func someSeeds<Seed>(of seeds: some Collection<Seed>) -> [Seed] {
    let wantsAll: Bool = ProcessInfo.processInfo.environment["ALL_SEEDS"] == "1"
    return Array(seeds.prefix(wantsAll ? seeds.count : (seeds.count + 7) / 8))
}
