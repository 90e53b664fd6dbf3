/** The reference model's helpers for znode paths, implemented from ZooKeeper's rules, independently of the core. */

const illegal = /[\u0000-\u001f\u007f-\u009f\ud800-\uf8ff\ufff0-\uffff]/

/** Returns the path of the parent. The root is its own parent. */
export function parentPathOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/')) || '/'
}

/** Returns true for an absolute path without empty or relative elements, and without invisible characters. */
export function isLegal(path: string): boolean {
  if (path === '/') return true
  if (!path.startsWith('/') || illegal.test(path)) return false
  return path
    .slice(1)
    .split('/')
    .every((element) => element !== '' && element !== '.' && element !== '..')
}

/** Returns true if `path` is a descendant of `ancestor`. */
export function isBelow(path: string, ancestor: string): boolean {
  return path !== ancestor && path.startsWith(ancestor === '/' ? '/' : `${ancestor}/`)
}

/** Returns the suffix of a sequential name, formatted like `%010d`. */
export function suffixOf(creates: number): string {
  const sign = creates < 0 ? '-' : ''
  return sign + String(Math.abs(creates)).padStart(10 - sign.length, '0')
}
