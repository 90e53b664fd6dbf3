/** Keeps the counts of each limiter with `exact: false`, so that all `Limiter` objects of one name share them. */
import { CoordinationError } from '@conclave/core'
import type { DirectRouter } from '../channels/direct-router.ts'
import { SharedMap } from '../map/shared-map.ts'
import type { Tables } from '../table/table.ts'
import type { TableSessions } from '../table/table-context.ts'
import { Layout } from '../table/layout.ts'
import type { Topic, TopicOptions } from '../topic/topic.ts'
import type { LimiterLocation } from './log/exchange.ts'
import { LocalCounts } from './local-counts.ts'

const maxLimiters = 1_000

/** The limiters with `exact: false` of one app. Each lasts as long as the app. */
export class LocalLimiters {
  readonly #sessions: TableSessions
  readonly #topic: (name: string, options?: TopicOptions) => Topic
  readonly #findRouter: () => DirectRouter | undefined
  readonly #all = new Map<string, LocalCounts>()

  constructor(
    sessions: TableSessions,
    topic: (name: string, options?: TopicOptions) => Topic,
    findRouter: () => DirectRouter | undefined,
  ) {
    this.#findRouter = findRouter
    this.#sessions = sessions
    this.#topic = topic
  }

  /** Returns the counts of a limiter. Only the first call for a name sets `maxKeys`, but any can turn `hashesKeys` on. */
  use(
    tables: Tables,
    name: string,
    path: string,
    maxKeys: number,
    hashesKeys: boolean,
  ): LocalCounts {
    const counts = this.#all.get(name) ?? this.#begin(tables, name, path, maxKeys)
    if (hashesKeys) counts.hashKeys()
    return counts
  }

  #begin(tables: Tables, name: string, path: string, maxKeys: number): LocalCounts {
    const router = this.#findRouter()
    if (router === undefined) {
      const message = `limiter ${name} needs a replica's relay to hold its limit, which zk:// and a function that opens sessions do not reach; pass exact: true, or pass join() the options of a replica or a client, a peer, or 'unix:DIR'`
      throw new CoordinationError('UNIMPLEMENTED', message, { path })
    }
    if (this.#all.size >= maxLimiters) {
      const message = `limiter ${name} cannot be used: this process has ${maxLimiters} limiters with exact: false already; put what varies into the key, not into the name`
      throw new CoordinationError('LIMIT_EXCEEDED', message, { path })
    }
    const topic: LimiterLocation['topic'] = (options) => this.#topic(`limiter:${name}`, options)
    // Throws for a name that is too long.
    topic()
    const checkpointPath = `${path}/checkpoint`
    tables.context.sessions.bindings?.guard.addStore(checkpointPath)
    const checkpoint = new SharedMap(tables, `checkpoint of limiter ${name}`, checkpointPath)
    const location = {
      name: `limiter ${name}`,
      clockPath: new Layout(path).clock,
      topic,
      checkpoint,
      checkpointPath,
    }
    const sessions = this.#sessions
    const counts = sessions.detached(() => new LocalCounts(sessions, location, maxKeys, router))
    this.#all.set(name, counts)
    return counts
  }
}
