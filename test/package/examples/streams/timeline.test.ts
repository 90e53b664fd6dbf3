/** The timeline at the end of the demo, and its check for two owners. */
import { expect, test } from 'vitest'
import { drawTimeline, overlapping } from '../../../../examples/streams/timeline.ts'
import type { Span } from '../../../../examples/streams/totals.ts'

const span = (worker: number, fromMs: number, untilMs: number): Span => ({
  worker,
  fromMs,
  untilMs,
})

test('the timeline shows the owner of each stream, gaps and marks', () => {
  const streams = [[span(1, 1_000, 2_900), span(2, 4_000, 5_000)], [span(3, 1_500, 5_000)]]

  expect(drawTimeline(streams, [{ letter: 'K', atMs: 3_100 }], { columns: 8 })).toEqual([
    '               K   ',
    'stream  0  1111..22',
    'stream  1  .3333333',
    '           0 s4.0 s',
  ])
})

test('overlapping names the streams with two owners at the same time', () => {
  const alone = [span(1, 0, 10), span(2, 10, 20)]
  const together = [span(1, 0, 10), span(2, 9, 20)]

  expect(overlapping([alone, together])).toEqual([1])
})
