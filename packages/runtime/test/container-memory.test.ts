/** How the memory of a container is read. */
import { describe, expect, test } from 'vitest'
import { containerMemory, sharedMemory, type MemorySystem } from '../src/container-memory.ts'

function systemOf(files: Record<string, string>, constrainedBytes = 0): MemorySystem {
  const all: Record<string, string> = { '/proc/self/status': 'RssAnon:\t  7 kB\n', ...files }
  const sizes = {
    totalBytes: 1e6,
    constrainedBytes: () => constrainedBytes,
    residentBytes: () => 1,
  }
  return { read: (path) => all[path], ...sizes }
}

function measured(files: Record<string, string>, constrainedBytes = 0): unknown {
  return containerMemory(undefined, systemOf(files, constrainedBytes))?.()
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

const slice = {
  '/proc/self/cgroup': '0::/shop.slice/web/one\n',
  '/sys/fs/cgroup/shop.slice/web/one/memory.max': 'max\n',
  '/sys/fs/cgroup/shop.slice/web/one/memory.stat': 'anon 100\n',
  '/sys/fs/cgroup/shop.slice/web/memory.max': 'max\n',
  '/sys/fs/cgroup/shop.slice/memory.max': '9000\n',
  '/sys/fs/cgroup/shop.slice/memory.stat': 'anon 700\n',
}
const task = {
  '/proc/self/cgroup': '4:memory:/ecs/a/b\n',
  '/sys/fs/cgroup/memory/memory.limit_in_bytes': '9223372036854771712\n',
  '/sys/fs/cgroup/memory/memory.stat': 'hierarchical_memory_limit 9000\ntotal_rss 100\n',
}
const machine = {
  '/proc/self/cgroup': '0::/\n',
  '/proc/meminfo': 'MemFree:  1 kB\nMemAvailable:  500 kB\n',
  '/sys/fs/cgroup/memory.stat': 'anon 100\n',
}

describe.each([
  ['an ancestor', slice, { scope: 'parent cgroup', limitBytes: 9_000, usedBytes: 700 }],
  ['a hidden ancestor', task, { scope: 'parent cgroup', limitBytes: 9_000, usedBytes: 100 }],
  ['the machine', machine, { scope: 'machine', limitBytes: 1e6, usedBytes: 488_000 }],
])('the limit of %s', (_, files, shared) => {
  test('is shared, and not that of the container', () => {
    expect([sharedMemory(systemOf(files))(), measured(files)]).toEqual([[shared], undefined])
  })

  test('caps a given limit', () => {
    expect([5_000, 2e6].map((bytes) => containerMemory(bytes, systemOf(files))?.())).toEqual([
      { limitBytes: 5_000, usedBytes: 100 },
      { limitBytes: shared.limitBytes, usedBytes: 100 },
    ])
  })
})

describe('a given limit', () => {
  test("lowers the container's own, and does not raise it", () => {
    const system = systemOf({ ...task, '/sys/fs/cgroup/memory/memory.limit_in_bytes': '9000\n' })

    expect([5_000, 2e4].map((bytes) => containerMemory(bytes, system)?.().limitBytes)).toEqual([
      5_000, 9_000,
    ])
    expect(sharedMemory(system)()).toEqual([])
  })

  test.each([
    ['without a cgroup', {}],
    ['if the others in its cgroup use more', { '/sys/fs/cgroup/memory.stat': 'anon 500000\n' }],
  ])('is for the process alone %s', (_, files) => {
    expect(containerMemory(9_000, systemOf(files))?.()).toEqual({
      limitBytes: 9_000,
      usedBytes: 7_168,
    })
  })
})
