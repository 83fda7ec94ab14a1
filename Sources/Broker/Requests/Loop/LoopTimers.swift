package import Vocabulary

/// The timers of one data loop.
package final class LoopTimers {
    package final class Timer {
        fileprivate var action: (() -> Void)?
        fileprivate var handle: TimerWheel<Timer>.Handle = .none

        fileprivate init(_ action: @escaping () -> Void) { self.action = action }
    }

    private var wheel: TimerWheel<Timer>

    init(now: Instant) { wheel = TimerWheel(now: now) }

    var count: Int { wheel.count }
    /// May be early, after a cancellation.
    package private(set) var nextWake: Instant?

    @discardableResult
    package func schedule(at deadline: Instant, _ action: @escaping () -> Void) -> Timer {
        let timer = Timer(action)
        timer.handle = wheel.set(deadline, timer)
        if deadline < nextWake ?? .distantFuture { nextWake = wheel.nextWake }
        return timer
    }

    /// Also stops a timer that is due in the current call of `fire`. Does nothing after it has run.
    package func cancel(_ timer: Timer?) {
        guard let timer else { return }
        wheel.cancel(timer.handle)
        (timer.handle, timer.action) = (.none, nil)
        if wheel.count == 0 { nextWake = nil }
    }

    package func fire(at now: Instant) {
        let due = wheel.fire(at: now)
        nextWake = wheel.nextWake
        for timer in due { timer.handle = .none }
        for timer in due { timer.action.take()?() }
    }
}
