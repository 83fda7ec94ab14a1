/// A number with so many digits behind the point.
func fixed(_ value: Double, _ digits: Int) -> String {
    guard value.isFinite else { return "-" }
    var scale = 1.0
    for _ in 0..<digits { scale *= 10 }
    let scaled = (value * scale).rounded()
    guard abs(scaled) < 9e15 else { return String(value) }
    let whole = Int64(scaled)
    if digits == 0 { return String(whole) }
    let (quotient, remainder) = abs(whole).quotientAndRemainder(dividingBy: Int64(scale))
    let fraction = String(remainder)
    return (whole < 0 ? "-" : "") + "\(quotient)." + String(repeating: "0", count: digits - fraction.count)
        + fraction
}
