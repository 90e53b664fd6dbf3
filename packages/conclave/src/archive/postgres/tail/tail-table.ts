/** The table of a service's tails. It loads the driver at its first request, so a service with short queues pays nothing. */
import type { Session } from '@conclave/core'
import { attachTailTable, type TailTable } from '@conclave/recipes'
import type { PostgresTable } from '../../url/postgres-options.ts'

export function tailTableOf(objects: PostgresTable): TailTable {
  let opened: Promise<TailTable> | undefined
  let isClosed = false
  const open = (): Promise<TailTable> => {
    if (isClosed) return Promise.reject(new Error('the connection is closed'))
    return (opened ??= import('./postgres-tail.ts').then(
      ({ PostgresTail }) => new PostgresTail(objects),
    ))
  }
  return {
    head: async (...given) => (await open()).head(...given),
    create: async (...given) => (await open()).create(...given),
    apply: async (...given) => (await open()).apply(...given),
    drop: async (...given) => (await open()).drop(...given),
    find: async (...given) => (await open()).find(...given),
    page: async (...given) => (await open()).page(...given),
    count: async (...given) => (await open()).count(...given),
    measure: async (...given) => (await open()).measure(...given),
    lineUp: async (...given) => (await open()).lineUp(...given),
    lines: async (...given) => (await open()).lines(...given),
    firstRows: async (...given) => (await open()).firstRows(...given),
    firstOfKeys: async (...given) => (await open()).firstOfKeys(...given),
    close() {
      isClosed = true
      opened?.then((table) => table.close()).catch(() => undefined)
    },
  }
}

/** Lets an operator's tool see the tails of the queues that it reads through this session, until that ends. */
export function attachTails(session: Session, objects: PostgresTable | undefined): void {
  if (objects === undefined) return
  const table = tailTableOf(objects)
  attachTailTable(session, table)
  session.alive.addEventListener('abort', () => table.close(), { once: true })
}
