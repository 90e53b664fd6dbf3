// A store for the locks of Verrou: new LockFactory(verrouStore(app)). Each lock is a key whose value is its owner.
import { E_LOCK_NOT_OWNED } from '@verrou/core'
import type { LockStore } from '@verrou/core/types'
import type { App } from 'conclave'

export function verrouStore(app: App, name = 'verrou'): LockStore {
  const locks = app.map<string>(name)
  const ifOwner = (owner: string, next: string | undefined) => (current: string | undefined) => {
    if (current !== owner) throw new E_LOCK_NOT_OWNED()
    return next
  }
  return {
    save: (key, owner, ttl) => locks.add(key, owner, { ttlMs: ttl || undefined }),
    exists: (key) => locks.has(key),
    async extend(key, owner, ttlMs) {
      await locks.update(key, ifOwner(owner, owner), { ttlMs })
    },
    async delete(key, owner) {
      await locks.update(key, ifOwner(owner, undefined))
    },
    async forceDelete(key) {
      await locks.delete(key)
    },
  }
}
