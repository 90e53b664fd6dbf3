/**
 * ZooKeeper's watches in the core and in the model: both see the same changes and must report the
 * same events.
 */
import {
  WireWatches,
  type Replica,
  type SessionId,
  type WireWatchMode,
  type WireWatchRestoration,
  type WireWatchType,
  type Zxid,
} from '@conclave/core/internal'
import type { Znodes } from '../simulator/src/model/overlay.ts'
import { compare } from './difference.ts'
import { ZooKeeperWatches, type ToldEvent } from './model/zookeeper-watches.ts'

/** Groups the events by session. The order between sessions does not matter. */
function bySession(events: readonly ToldEvent[]): Record<string, readonly ToldEvent[]> {
  const told: Record<string, ToldEvent[]> = {}
  for (const event of events) (told[String(event.session)] ??= []).push(event)
  return told
}

export class ZooKeeperPair {
  readonly #core = new WireWatches()
  readonly #model = new ZooKeeperWatches()

  add(session: SessionId, path: string, mode: WireWatchMode): void {
    this.#core.add(session, path, mode)
    this.#model.add(session, path, mode)
    this.#compareCounts(session)
  }

  check(session: SessionId, path: string, type: WireWatchType): void {
    const has = this.#core.has(session, path, type)
    compare(`check of ${path} ${type}`, has, this.#model.has(session, path, type))
  }

  remove(session: SessionId, path: string, type: WireWatchType): void {
    const had = this.#core.remove(session, path, type)
    compare(`removal of ${path} ${type}`, had, this.#model.remove(session, path, type))
    this.#compareCounts(session)
  }

  removeSession(session: SessionId): void {
    this.#core.removeSession(session)
    this.#model.removeSession(session)
    this.#compareCounts(session)
  }

  /** Reports a change of the tree to both, and returns the events. */
  onChange(type: 'created' | 'changed' | 'deleted', path: string): readonly ToldEvent[] {
    const told = this.#trigger(type, path)
    const expected = this.#model.onChange(type, path)
    compare(`zk events of ${type} ${path}`, bySession(told), bySession(expected))
    return expected
  }

  restore(
    session: SessionId,
    restoration: WireWatchRestoration,
    replica: Replica,
    tree: Znodes,
  ): readonly ToldEvent[] {
    const told = this.#core.restore(session, restoration, (path) => replica.tree.get(path))
    const expected = this.#model.restore(session, restoration, tree)
    compare('missed zk events', told, expected)
    this.#compareCounts(session)
    return expected
  }

  #trigger(type: 'created' | 'changed' | 'deleted', path: string): readonly ToldEvent[] {
    switch (type) {
      case 'created':
        return this.#core.onCreated(path)
      case 'changed':
        return this.#core.onChanged(path)
      case 'deleted':
        return this.#core.onDeleted(path)
    }
  }

  #compareCounts(session: SessionId): void {
    const [core, model] = [this.#core.countOf(session), this.#model.countOf(session)]
    compare('the number of zk watches', core, model)
  }
}

/** Returns the watches that a client restores. `after` is the last zxid that it has seen. */
export function restorationOf(
  watched: readonly { readonly as: WireWatchMode | 'exist'; readonly path: string }[],
  after: number,
): WireWatchRestoration {
  const of = (kind: WireWatchMode | 'exist'): string[] =>
    watched.filter(({ as }) => as === kind).map(({ path }) => path)
  const [data, exist, child] = [of('data'), of('exist'), of('child')]
  return {
    ...{ after: after as Zxid, data, exist, child },
    ...{ persistent: of('persistent'), recursive: of('recursive') },
  }
}
