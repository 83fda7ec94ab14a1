extension RandomAccessCollection {
    /// The first index where `isAfter` holds, or `endIndex`. It must hold for all later elements too.
    ///
    /// Its name is not `firstIndex`, because a call with a trailing closure would prefer it to the standard one.
    @inlinable @inline(__always)
    package func partitionPoint(where isAfter: (Element) -> Bool) -> Index {
        var low = startIndex
        var count = count
        while count > 0 {
            let half = count / 2
            let middle = index(low, offsetBy: half)
            if isAfter(self[middle]) {
                count = half
            } else {
                low = index(after: middle)
                count -= half + 1
            }
        }
        return low
    }
}
