/** How the memory of a container is read. */
import { describe, expect, test } from 'vitest'
import { containerMemory } from '../src/container-memory.ts'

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
