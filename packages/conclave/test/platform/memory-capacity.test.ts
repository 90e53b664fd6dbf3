/** How much data fits into the memory of a container. */
import { describe, expect, test } from 'vitest'
import { isMemoryLow, MemoryCapacity } from '../../src/platform/memory-capacity.ts'

const mib = 2 ** 20

describe('the capacity of a container of 256 MiB', () => {
  function capacities(...steps: (readonly [usedMib: number, treeMib: number])[]): number[] {
    const capacity = new MemoryCapacity()
    return steps.map(
      ([used, tree]) =>
        capacity.measure({ limitBytes: 256 * mib, usedBytes: used * mib }, tree * mib) / mib,
    )
  }

  test('ends when 80 MiB are left', () => {
    expect(capacities([76, 0], [151, 60], [176, 80])).toEqual([80, 80, 80])
  })

  test('leaves only one and a half times a small tree, beside a large application', () => {
    expect(capacities([193, 15], [220, 24]).map(Math.floor)).toEqual([29, 24])
  })

  test('does not rise with what locks and jobs add beyond it', () => {
    expect(capacities([192, 80], [220, 84], [230, 90])).toEqual([80, 80, 80])
  })

  test('stays after deletes, although the process returns no memory', () => {
    expect(capacities([245, 80], [245, 30], [245, 50])).toEqual([80, 80, 80])
  })

  test('falls if the application takes the memory that the tree had', () => {
    expect(capacities([200, 80], [200, 30], [246, 30], [126, 30])).toEqual([80, 80, 35, 70])
  })

  test('returns after that fall, as far as the tree grows without more memory', () => {
    const refill = [20, 35, 50, 65].map((tree) => [228, tree] as const)

    expect(capacities([200, 80], [228, 10], ...refill)).toEqual([80, 24, 34, 49, 64, 79])
    expect(capacities([200, 80], [228, 10], [234, 15], [240, 20])).toEqual([80, 24, 24, 24])
  })

  test('returns up to 40 MiB below the former size after a peak near the limit', () => {
    const refill = [18, 26, 34, 40].map((tree) => [240, tree] as const)

    expect(capacities([200, 80], [240, 10], ...refill)).toEqual([80, 18, 26, 34, 40, 40])
    expect(capacities([200, 80], [240, 10], [245, 14], [250, 18])).toEqual([80, 18, 18, 18])
    expect(capacities([200, 80], [244, 10], [244, 16])).toEqual([80, 16, 22])
  })

  test('returns in full once half the headroom is free, also if a peak has cut a step short', () => {
    const refill = [60, 80].map((tree) => [206, tree] as const)

    expect(capacities([200, 80], [240, 32], [240, 40], [206, 40], ...refill)).toEqual([
      80, 40, 40, 60, 80, 80,
    ])
  })

  test('returns after a peak whose only step was too small for another one', () => {
    expect(capacities([200, 80], [252, 45], [206, 45], [206, 65])).toEqual([80, 47, 65, 80])
  })

  test('returns although the use creeps up, if the tree grows much faster', () => {
    const refill = [
      [232, 13],
      [234, 16],
      [236, 19],
    ] as const

    expect(capacities([200, 80], [230, 10], ...refill, [236, 22])).toEqual([80, 23, 23, 23, 23, 32])
  })

  test('does not follow a map that evicts below it, while garbage adds to the use', () => {
    expect(capacities([192, 60], [225, 53], [230, 53], [235, 53])).toEqual([60, 60, 60, 60])
  })

  test('is never below a sixteenth, and a small tree causes no warning', () => {
    const memory = { limitBytes: 256 * mib, usedBytes: 250 * mib }

    expect(capacities([250, 1])).toEqual([16])
    expect([1, 10].map((tree) => isMemoryLow(memory, tree * mib))).toEqual([false, true])
  })
})
