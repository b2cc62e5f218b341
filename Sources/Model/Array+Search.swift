extension Array {
    /// Finds the first index at which `isBefore` fails; it must fail for all later elements too.
    @inlinable public func partitionPoint(_ isBefore: (Element) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low &+ high) / 2
            if isBefore(self[middle]) { low = middle &+ 1 } else { high = middle }
        }
        return low
    }
}
