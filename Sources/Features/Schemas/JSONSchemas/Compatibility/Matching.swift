import SchemaModel

enum Matching {
    /// Whether each row can have a column of its own, given at least as many columns as rows.
    ///
    /// It searches for augmenting paths, starting after the previous match. Lists in a similar order therefore
    /// need about one call of `fits` per row.
    static func coversRows(
        _ rows: Int, columns: Int, comparison: Comparison, fits: (Int, Int) throws(InvalidSchema) -> Bool
    ) throws(InvalidSchema) -> Bool {
        var rowOfColumn = [Int?](repeating: nil, count: columns)
        var columnOfRow = [Int?](repeating: nil, count: rows)
        var start = 0
        for newRow in 0..<rows {
            var (open, reachedFrom, free) = ([newRow], [Int: Int](), Int?.none)
            while free == nil {
                guard let row = open.popLast() else { return false }
                for offset in 0..<columns {
                    try comparison.spend(1)
                    let column = (start + offset) % columns
                    guard reachedFrom[column] == nil, try fits(row, column) else { continue }
                    reachedFrom[column] = row
                    guard let owner = rowOfColumn[column] else {
                        (free, start) = (column, column + 1)
                        break
                    }
                    open.append(owner)
                }
            }
            while let column = free, let row = reachedFrom[column] {
                free = columnOfRow[row]
                (columnOfRow[row], rowOfColumn[column]) = (column, row)
            }
        }
        return true
    }
}
