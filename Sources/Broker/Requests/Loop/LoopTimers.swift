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
    package var nextWake: Instant? { wheel.nextWake }

    @discardableResult
    package func schedule(at deadline: Instant, _ action: @escaping () -> Void) -> Timer {
        let timer = Timer(action)
        timer.handle = wheel.set(deadline, timer)
        return timer
    }

    /// Also stops a timer that is due in the current call of `fire`. Does nothing after it has run.
    package func cancel(_ timer: Timer?) {
        guard let timer else { return }
        wheel.cancel(timer.handle)
        (timer.handle, timer.action) = (.none, nil)
    }

    package func fire(at now: Instant) {
        let due = wheel.fire(at: now)
        for timer in due { timer.handle = .none }
        for timer in due { timer.action.take()?() }
    }
}
