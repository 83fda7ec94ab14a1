/// First in, first out. Unlike an `ArraySlice`, it releases a job on removal.
struct JobQueue<Job> {
    /// In reverse order.
    private var front: [Job] = []
    private var back: [Job] = []

    var count: Int { front.count + back.count }

    mutating func append(_ job: Job) { if count == 0 { front.append(job) } else { back.append(job) } }
    mutating func prepend(_ job: Job) { front.append(job) }

    mutating func popFirst() -> Job? {
        if front.isEmpty {
            swap(&front, &back)
            front.reverse()
        }
        return front.popLast()
    }

    mutating func popFirst(while matches: (Job) -> Bool) -> [Job] {
        var jobs: [Job] = []
        while (front.last ?? back.first).map(matches) == true, let job = popFirst() { jobs.append(job) }
        return jobs
    }
}
