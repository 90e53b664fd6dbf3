/** Refuses at once what cannot work under Node's `--permission` or Yarn's Plug'n'Play. It would otherwise wait, or fail obscurely. */
import { CoordinationError } from '@conclave/core'
import { badOption } from '@conclave/runtime'

/** Returns the permissions of this process; `undefined` without `--permission`. */
function permissions(): NodeJS.ProcessPermission | undefined {
  return (process as Partial<NodeJS.Process>).permission
}

/** Throws `BAD_OPTION` if this process may open no socket. Its connections would be tried again without end. */
export function requireSockets(): void {
  if (permissions()?.has('net') !== false) return
  const message =
    'Node.js runs with --permission, which refuses every socket, also a local one: pass --allow-net'
  throw new CoordinationError('BAD_OPTION', message)
}

/** Throws `BAD_OPTION` if this thread cannot sync files, and so cannot run a peer. */
export function requireSyncForInlinePeer(): void {
  const isRestricted = permissions() !== undefined
  if (!isRestricted && !('pnp' in process.versions)) return
  const advice = isRestricted
    ? 'with --permission, Node.js syncs no file in this thread; leave it out, and pass --allow-worker'
    : "Yarn's Plug'n'Play syncs no file in this thread; leave it out, or set nodeLinker: node-modules"
  throw badOption('thread', 'inline', advice)
}
