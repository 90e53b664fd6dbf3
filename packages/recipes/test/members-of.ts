import { once } from 'node:events'
import { join, Lock, type App, type JoinOptions } from 'conclave/recipes'
import type { TestEnsemble } from '@conclave/testing'

/** A process of a service, with what its `onError` has received. */
export interface Member {
  readonly app: App
  readonly errors: unknown[]
}

/** Joins `/shop` on the first peer, in virtual time. */
export async function memberOf(group: TestEnsemble, options?: JoinOptions): Promise<Member> {
  const errors: unknown[] = []
  const onError = (error: unknown): unknown => errors.push(error)
  return {
    app: await join(group.peer(1), '/shop', { clock: group.clock, onError, ...options }),
    errors,
  }
}

/** Gives `/shop` a past, so that its locks are znodes for the next hour. */
export async function keepZnodes(group: TestEnsemble): Promise<void> {
  await using session = await group.peer(1).session()
  await new Lock(session, '/shop/locks/earlier', { clock: group.clock }).run(() => undefined)
}

/** Works until the signal of the owner aborts. */
export async function serve({ signal }: { readonly signal: AbortSignal }): Promise<void> {
  if (!signal.aborted) await once(signal, 'abort')
}

/** Ignores its signal, and never ends. */
export function hang(): Promise<never> {
  return new Promise(() => undefined)
}
