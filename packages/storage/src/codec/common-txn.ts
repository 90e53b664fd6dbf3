/**
 * Packs the txns that change znodes, which are nearly all txns of a log, without an array for each
 * txn. With those arrays, and msgpackr's check of each field, packing takes three times as long.
 *
 * The bytes equal those that msgpackr makes from the tuple in txn-tuple.ts. That slower way packs
 * everything else: other txns, znodes with an ACL, paths that are not ASCII, and invalid stamps. There is
 * no fast reader: two thirds of reading a txn is copying its data and path, so it would gain little and
 * double the checks.
 */
import type { TreeTxn, Txn } from '@conclave/core/internal'
import { TuplePacker } from './tuple-packer.ts'
import { txnCodes } from './txn-tuple.ts'

/** Upper limit for the tokens of a txn that changes one znode, without its path and data. */
const maxTokenBytes = 96

/** The number of stamps between the type and the other fields: time, session, request id. */
const stampCount = 3

/** What every txn has. The changes in a transaction have no stamp of their own. */
type Stamp = Pick<Txn, 'timeMs' | 'session' | 'requestId'>

/** Packs txns one after another. Reuses its memory. */
export class TxnPacker {
  readonly #packer = new TuplePacker()

  /** Starts an array of `count` txns, after `before` bytes of room. */
  begin(before: number, count: number): void {
    this.#packer.at = before
    this.#array(count)
  }

  /** Adds a common txn. Returns false, and adds nothing, if it is another kind. */
  add(txn: Txn): boolean {
    const began = this.#packer.at
    if (isStamped(txn) && this.#add(txn)) return true
    this.#packer.at = began
    return false
  }

  /** Adds a txn that is already packed. */
  addPacked(packed: Uint8Array): void {
    this.#packer.raw(packed)
  }

  /** Returns a copy of all packed bytes, followed by `after` bytes of room. The room is not cleared. */
  take(after: number): Uint8Array {
    return this.#packer.take(after)
  }

  #add(txn: Txn): boolean {
    switch (txn.type) {
      case 'set':
      case 'create':
      case 'delete':
        return this.#change(txn, txn)
      case 'transaction':
      case 'create-with-parents':
      case 'delete-subtree':
        this.#packer.ensureCapacity(maxTokenBytes)
        this.#begin(2, txnCodes[txn.type], txn)
        this.#array(txn.txns.length)
        return txn.txns.every((one) => this.#change(one, null))
      default:
        return false
    }
  }

  /**
   * Writes the change of one znode, alone or in a transaction. Returns false, after a part of it, if it is not a
   * common one.
   */
  #change(txn: TreeTxn, stamp: Stamp | null): boolean {
    const packer = this.#packer
    const { path } = txn
    const data = 'data' in txn ? txn.data : null
    packer.ensureCapacity(maxTokenBytes + path.length + (data === null ? 0 : data.length))
    switch (txn.type) {
      case 'set':
        this.#begin(4, txnCodes.set, stamp)
        if (!packer.ascii(path)) return false
        packer.data(data)
        packer.number(txn.version)
        return true
      case 'create':
        if (txn.acl !== null) return false
        this.#begin(7, txnCodes.create, stamp)
        if (!packer.ascii(path)) return false
        packer.data(data)
        packer.number(txn.ephemeralOwner)
        packer.number(txn.reap)
        packer.number(txn.parentCreateCount)
        packer.byte(0xc0)
        return true
      case 'delete':
      case 'check':
        this.#begin(2, txnCodes[txn.type], stamp)
        return packer.ascii(path)
      case 'set-acl':
        return false
    }
  }

  /** Begins a tuple of `length` fields: writes its type, and the stamp if it has one. */
  #begin(length: number, code: number, stamp: Stamp | null): void {
    const packer = this.#packer
    if (stamp === null) {
      packer.byte(0x90 | length)
      packer.byte(code)
      return
    }
    packer.byte(0x90 | (length + stampCount))
    packer.byte(code)
    packer.number(stamp.timeMs)
    packer.number(stamp.session)
    packer.number(stamp.requestId)
  }

  #array(length: number): void {
    const packer = this.#packer
    packer.ensureCapacity(maxTokenBytes)
    if (length < 0x10) {
      packer.byte(0x90 | length)
    } else if (length < 0x1_00_00) {
      packer.byte(0xdc)
      packer.uint16(length)
    } else {
      packer.byte(0xdd)
      packer.uint32(length)
    }
  }
}

function isStamped({ timeMs, session, requestId }: Stamp): boolean {
  return (
    Number.isSafeInteger(timeMs) && Number.isSafeInteger(session) && Number.isSafeInteger(requestId)
  )
}
