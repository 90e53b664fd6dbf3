/** Converts paths if the client uses only one subtree as its root. The server always sees full paths. */

export class Chroot {
  /** The path of the subtree; empty for the whole tree. */
  readonly prefix: string

  constructor(path: string) {
    this.prefix = path === '/' ? '' : path
  }

  /** Converts a chroot-relative path to the full server path. */
  whole(path: string): string {
    if (this.prefix === '') return path
    return path === '/' ? this.prefix : this.prefix + path
  }

  /** Converts a full server path to a chroot-relative one; `undefined` if it is outside the subtree. */
  own(path: string): string | undefined {
    const prefix = this.prefix
    if (prefix === '') return path
    if (path === prefix) return '/'
    return path.startsWith(`${prefix}/`) ? path.slice(prefix.length) : undefined
  }
}
