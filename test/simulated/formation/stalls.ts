/** Makes the disk of a replica slow, or lets it hang: its log confirms appends late, or not at all. Reads still work. */
import type { Dependencies } from '../../../packages/conclave/src/peer/start-peer.ts'

export class Stall {
  /** What each sync takes in addition. `Infinity` hangs until this is lowered again. */
  #syncMs = 0
  /** Continues the sync that hangs. */
  #resume: () => void = () => undefined

  set syncMs(ms: number) {
    this.#syncMs = ms
    this.#resume()
  }

  /** Returns the dependencies of one start, on this disk. Syncs run one at a time, and each covers all earlier appends. */
  adapt(given: Dependencies): Dependencies {
    const openStore: Dependencies['openStore'] = (replicas, listener, newId) => {
      let [appendedSeq, isSyncing] = [0, false]
      const sync = (): void => {
        const seq = appendedSeq
        const confirm = (): void => {
          isSyncing = false
          listener.onSynced(seq)
          if (appendedSeq > seq) sync()
        }
        isSyncing = true
        this.#resume = this.#syncMs === Infinity ? sync : () => undefined
        if (this.#syncMs === 0) confirm()
        else if (this.#syncMs < Infinity) given.clock.after(this.#syncMs, confirm)
      }
      const onSynced = (seq: number): void => {
        appendedSeq = seq
        if (!isSyncing) sync()
      }
      this.#resume = () => undefined
      return given.openStore(replicas, { ...listener, onSynced }, newId)
    }
    return { ...given, openStore }
  }
}
