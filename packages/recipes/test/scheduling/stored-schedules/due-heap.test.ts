import { expect, test } from 'vitest'
import { DueHeap } from '../../../src/scheduling/stored-schedules/due-heap.ts'

test('the first schedule of the heap is the earliest, after any changes', () => {
  const heap = new DueHeap()
  const model = new Map<string, number>()
  let state = 1
  const draw = (below: number): number => (state = (state * 48_271) % 0x7fff_ffff) % below
  const wrong: number[] = []
  for (let step = 0; step < 5_000; step += 1) {
    const path = (draw(4) === 0 ? heap.first?.path : undefined) ?? String(draw(60))
    if (draw(3) === 0) {
      heap.delete(path)
      model.delete(path)
    } else {
      model.set(path, draw(1_000))
      heap.set(path, model.get(path)!)
    }
    const dueMs = heap.first === undefined ? Infinity : model.get(heap.first.path)
    if (dueMs !== Math.min(...model.values())) wrong.push(step)
  }

  expect(wrong).toEqual([])
})

test('the oldest schedules are those that leave the heap next, up to the first that is not due', () => {
  const heap = new DueHeap()
  for (let at = 0; at < 100; at += 1) heap.set(String(at), (at * 7) % 10)
  expect(heap.oldest(100, 2)).toHaveLength(31)

  for (const { path } of heap.oldest(45, Infinity)) {
    expect(heap.first?.path).toBe(path)
    heap.delete(path)
  }
  expect(heap.oldest(100, Infinity)).toHaveLength(55)
})
