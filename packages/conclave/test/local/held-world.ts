/**
 * A peer on a manual clock, standalone by default. The test decides when its log becomes durable. Core, driver
 * and sessions are the real ones.
 */
import { noPage, PeerCore, Replica, type LogRecord, type Page } from '@conclave/core/internal'
import { Relay, type Transport } from '@conclave/net'
import { pageCodec, type Log, type Snapshot } from '@conclave/storage'
import { Driver } from '../../src/peer/driver/driver.ts'
import { systemEntropy } from '../../src/platform/entropy.ts'
import { ApplicationPeer } from '../../src/peer/application-peer.ts'
import { LocalBackend } from '../../src/peer/local-backend.ts'
import { resolveOptions, type OpenOptions } from '../../src/options/options.ts'
import { ManualClock } from '../manual-clock.ts'

export class HeldWorld {
  readonly clock = new ManualClock()
  readonly peer: ApplicationPeer
  readonly driver: Driver
  /** A test may replace its methods. */
  readonly snapshot = { ...noSnapshot }
  /** The appended pages, by their number. */
  readonly appends: { readonly seq: number; readonly records: readonly LogRecord[] }[] = []
  /** True if pages become durable in the turn in which they are appended. */
  syncs = true
  isStoreClosed = false
  /** Makes closing the store reject with this error. */
  closeFailure: Error | undefined

  constructor(changes: Partial<OpenOptions> = {}, transport: Transport | null = null) {
    const options = resolveOptions({ id: 1, dir: 'unused', ensemble: 'standalone', ...changes })
    const backend = new LocalBackend(options, this.clock, systemEntropy)
    this.peer = new ApplicationPeer(backend, options, this.clock, systemEntropy)
    this.driver = new Driver(this.clock, options.limits, options.timing, backend)
    const { id, members, limits, timing } = options
    const core = new PeerCore(
      { id, members, seed: 7, codec: pageCodec, limits, timing },
      {
        acceptedEpoch: 0,
        acceptedLeader: 0,
        currentEpoch: 0,
        ensembleId: 0,
        configuration: null,
        replica: Replica.empty(),
        logStart: noPage,
        pageEnds: [],
        pageBytes: 0,
        history: [],
        damaged: null,
      },
    )
    const closeStore = async (): Promise<void> => {
      this.isStoreClosed = true
      if (this.closeFailure !== undefined) throw this.closeFailure
    }
    const { clock } = this.driver
    const relay = new Relay({ clock, network: () => transport })
    backend.start({ driver: this.driver, core, transport, relay, closeStore })
    this.driver.start({ core, log: this.#log(), snapshot: this.snapshot, transport })
  }

  /** Lets event loop and clock advance until all promises that can settle have settled. */
  async run(turns = 20): Promise<void> {
    for (let turn = 0; turn < turns; turn += 1) {
      this.clock.advance(5)
      this.clock.turn()
      if (this.syncs) this.sync()
      for (let tick = 0; tick < 10; tick += 1) await Promise.resolve()
    }
  }

  /** Makes all appended pages durable. */
  sync(): void {
    const last = this.appends.at(-1)
    if (last !== undefined) this.driver.logListener.onSynced(last.seq)
  }

  /** Returns the appended pages. */
  get pages(): readonly Page[] {
    return this.appends.flatMap(({ records }) =>
      records.flatMap((record) => (record.type === 'page' ? [record.page] : [])),
    )
  }

  #log(): Log {
    return {
      recovered: undefined as never,
      append: (seq, records) => void this.appends.push({ seq, records }),
      read: async () => [],
      purge: () => undefined,
      close: async () => undefined,
    }
  }
}

const noSnapshot: Snapshot<Replica> = {
  load: async () => null,
  write: async (checkpoint) => {
    while (checkpoint.take(500).length > 0);
  },
  openReader: async () => Promise.reject(new Error('there is none')),
  beginInstall: async () => Promise.reject(new Error('there is none')),
  close: async () => undefined,
}
