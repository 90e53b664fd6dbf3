/** The memory of a container: how it is read, and how much data fits into it. */
import { describe, expect, test } from 'vitest'
import { containerMemory } from '../../src/platform/container-memory.ts'
import { isMemoryLow, MemoryCapacity } from '../../src/platform/memory-capacity.ts'

const mib = 2 ** 20

function measured(files: Record<string, string>, constrainedBytes = 0): unknown {
  const all: Record<string, string> = { '/proc/self/status': 'RssAnon:\t  7 kB\n', ...files }
  const sizes = {
    totalBytes: 1e6,
    constrainedBytes: () => constrainedBytes,
    residentBytes: () => 1,
  }
  return containerMemory({ read: (path) => all[path], ...sizes })?.()
}

describe('the memory of a container', () => {
  test('with cgroup v2 is the anonymous and shared memory of all its processes', () => {
    expect(
      measured({
        '/proc/self/cgroup': '0::/system.slice/shop.service\n',
        '/sys/fs/cgroup/system.slice/shop.service/memory.max': '9000\n',
        '/sys/fs/cgroup/system.slice/shop.service/memory.stat':
          'anon 100\nfile 5000\nshmem 20\nanon_thp 3\n',
      }),
    ).toEqual({ limitBytes: 9_000, usedBytes: 120 })
  })

  test('with cgroup v1 is read from the root, where the own group is mounted', () => {
    expect(
      measured({
        '/proc/self/cgroup': '4:memory:/docker/abc\n0::/\n',
        '/sys/fs/cgroup/memory/memory.limit_in_bytes': '9000\n',
        '/sys/fs/cgroup/memory/memory.stat': 'rss 1\ntotal_rss 100\ntotal_rss_huge 3\n',
      }),
    ).toEqual({ limitBytes: 9_000, usedBytes: 100 })
  })

  test.each([
    ['/sys/fs/cgroup/memory.max', 'max\n'],
    ['/sys/fs/cgroup/memory/memory.limit_in_bytes', '9223372036854771712\n'],
  ])('is not limited by a soft limit, if %s has no hard one', (path, text) => {
    expect(measured({ [path]: text }, 5_000)).toBeUndefined()
  })

  test('is that of the process, with the limit that Node.js has found, if there are no such files', () => {
    expect(measured({}, 9_000)).toEqual({ limitBytes: 9_000, usedBytes: 7_168 })
    expect(measured({})).toBeUndefined()
  })
})

describe('the capacity of a container of 256 MiB', () => {
  function capacities(...steps: (readonly [usedMib: number, treeMib: number])[]): number[] {
    const capacity = new MemoryCapacity()
    return steps.map(
      ([used, tree]) =>
        capacity.measure({ limitBytes: 256 * mib, usedBytes: used * mib }, tree * mib) / mib,
    )
  }

  test('ends when a quarter is left', () => {
    expect(capacities([92, 0], [167, 60], [192, 80])).toEqual([80, 80, 80])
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
    expect(capacities([200, 80], [200, 30], [246, 30], [142, 30])).toEqual([80, 80, 35, 70])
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
