import Testing
import Vocabulary

private let hour: Int64 = 3_600_000
private let day: Int64 = 24 * hour

/// A sole broker whose wall clock can be set, and which keeps its history across restarts.
private final class Machine {
    private(set) var wall: Int64 = 1_800_000_000_000
    private var history = ClockHistory(reading: 1_800_000_000_000, at: Instant(nanoseconds: 0))
    private var instant = Instant(nanoseconds: 0)

    var stored: [UInt8] {
        var output = FieldWriter()
        history.encode(to: &output)
        return output.bytes
    }

    func run(ms: Int64) {
        instant = instant.adding(milliseconds: ms)
        jump(by: ms)
    }

    func jump(by ms: Int64) {
        wall += ms
        _ = history.follow(Timestamp(milliseconds: wall), at: instant, trusting: -600_000...600_000)
    }

    func restart(after ms: Int64) throws {
        var input = FieldReader(stored)
        instant = Instant(nanoseconds: 0)
        history = try ClockHistory(from: &input, at: instant)
        jump(by: ms)
    }

    func age(of stamp: Int64) -> Int64 {
        history.deletionTime(for: stamp, at: Timestamp(milliseconds: wall)).milliseconds - stamp
    }
}

struct ClockHistoryTests {
    private let machine = Machine()

    @Test(arguments: [30 * day, 20_000 * day])
    func `data ages by running time through a wrong clock, restarts with it, and its correction`(error: Int64)
        throws
    {
        let old: Int64 = machine.wall - day
        try machine.restart(after: error)
        let new: Int64 = machine.wall
        for hours in 1...3 as ClosedRange<Int64> {
            machine.run(ms: hour)
            try machine.restart(after: 0)
            #expect([old, new].map(machine.age) == [day + hours * hour, hours * hour])
        }
        try machine.restart(after: -error)
        let corrected: Int64 = machine.wall
        machine.run(ms: hour)
        #expect([old, corrected].map(machine.age) == [day + 4 * hour, hour])
    }

    @Test func `the correction of a clock that was decades behind neither deletes nor keeps anything`() throws
    {
        let old: Int64 = machine.wall
        try machine.restart(after: -old)
        machine.run(ms: hour)
        let stampedIn1970: Int64 = machine.wall
        machine.jump(by: old)
        machine.run(ms: hour)
        #expect([old, stampedIn1970].map(machine.age) == [2 * hour, hour])
    }

    @Test func `the correction of a slow clock spares what was stamped after its last stored reading`() throws
    {
        try machine.restart(after: -365 * day)
        machine.run(ms: hour)
        let unrecordedMs: Int64 = 300_000
        let stamp: Int64 = machine.wall + unrecordedMs
        try machine.restart(after: 365 * day + hour)
        machine.run(ms: hour)
        #expect(machine.age(of: stamp) == hour - unrecordedMs)
    }

    @Test func `a clock that was ahead when the history began does not confirm a later jump`() {
        let old: Int64 = machine.wall - 31 * day
        machine.jump(by: -30 * day)
        machine.run(ms: hour)
        machine.jump(by: 30 * day)
        #expect(machine.age(of: old) == day + hour)
    }

    @Test func `records of producers with the right time keep their true age`() {
        let start: Int64 = machine.wall
        machine.jump(by: 365 * day)
        machine.run(ms: 20 * day)
        #expect(machine.age(of: start + 20 * day - hour) == hour)
    }

    @Test func `a timestamp far inside a jump is kept at most 30 days longer`() {
        machine.jump(by: 20_000 * day)
        let imported: Int64 = machine.wall - day
        machine.run(ms: 31 * day)
        #expect(machine.age(of: imported) == day)
    }

    @Test func `a laptop ages all data by about its running time, in a history of limited size`() throws {
        var stamps: [Int64] = []
        for _ in 0..<600 {
            try machine.restart(after: 16 * hour)
            stamps.append(machine.wall)
            machine.run(ms: 8 * hour)
        }
        for (index, stamp) in stamps.reversed().enumerated() {
            let runningMs: Int64 = Int64(index + 1) * 8 * hour
            #expect((runningMs * 7 / 8...runningMs).contains(machine.age(of: stamp)), "\(index) days ago")
        }
        #expect(machine.stored.count < 6000)
    }

    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func `no sequence of jumps makes data older than the time that the broker has run since`(seed: UInt64)
        throws
    {
        var random = SeededGenerator(seed: seed)
        var stamps: [(time: Int64, runningMs: Int64)] = []
        var runningMs: Int64 = 0
        for _ in 0..<60 {
            let jumpMs: Int64 = Int64.random(in: 1...100, using: &random) * hour
            try machine.restart(after: Bool.random(using: &random) ? jumpMs : -jumpMs)
            stamps.append((machine.wall, runningMs))
            let ms: Int64 = Int64.random(in: 0...day, using: &random)
            machine.run(ms: ms)
            runningMs += ms
            #expect(stamps.allSatisfy { machine.age(of: $0.time) <= runningMs - $0.runningMs })
        }
    }

    @Test func `the stored form begins with the time, which is all that earlier releases read and write`()
        throws
    {
        var timeOnly = FieldWriter()
        timeOnly.put(zigzag: machine.wall)
        #expect(machine.stored == timeOnly.bytes)
        machine.jump(by: day)
        var input = FieldReader(machine.stored)
        #expect(try input.zigzag64() == machine.wall)
    }
}
