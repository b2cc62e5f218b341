import Model
import Testing

@Suite struct WallTimeTests {
    @Test(
        arguments: [
            (0, "1970-01-01T00:00:00.000Z"), (-1, "1969-12-31T23:59:59.999Z"),
            (951_782_400_000, "2000-02-29T00:00:00.000Z"),
            (1_798_761_599_999, "2026-12-31T23:59:59.999Z"),
            (4_107_542_400_000, "2100-03-01T00:00:00.000Z"),
            (-2_203_891_200_001, "1900-02-28T23:59:59.999Z"),
        ] as [(Int64, String)])
    func `times are shown as people write them`(milliseconds: Int64, text: String) {
        #expect(WallTime(milliseconds: milliseconds).description == text)
    }

    @Test func `the earliest and the latest time can be shown`() {
        for milliseconds in [Int64.min, .max] {
            #expect(WallTime(milliseconds: milliseconds).description.hasSuffix("Z"))
        }
    }

    @Test func `each month begins where the last one ends, also before the year 1`() {
        var month = CalendarMonth(year: -401, number: 1)
        while month.year < 2_401 {
            let isLeap = month.year % 4 == 0 && (month.year % 100 != 0 || month.year % 400 == 0)
            let dayCounts = [31, isLeap ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]
            #expect(month.dayCount == dayCounts[month.number - 1])
            for same in [CalendarMonth(containing: month.firstDay), month.next.previous] {
                #expect((same.year, same.number) == (month.year, month.number))
            }
            month = month.next
        }
        let first = CalendarMonth(year: 1970, number: 1)
        #expect((first.day(1), first.firstWeekday, first.previous.firstWeekday) == (0, 4, 1))
    }

    @Test func `any two times have a difference`() {
        let (first, last) = (WallTime(milliseconds: .min), WallTime(milliseconds: .max))
        #expect(last - first > .milliseconds(Int64.max))
        #expect(first - last == Duration.zero - (last - first))
        #expect(WallTime(milliseconds: 5) - WallTime(milliseconds: 7) == .milliseconds(-2))
    }
}
