/**
 * A fast path that encodes the txns that change znodes, which are nearly all txns of a log. It writes MessagePack
 * directly. Building an array per txn and passing it to msgpackr takes three times as long.
 *
 * The output is identical to that of the general encoder in txn-tuple.ts, which handles everything else: other txn
 * types, znodes with an ACL, non-ASCII paths, and invalid headers. There is no fast decoder: two thirds of decoding is
 * copying data and path, so it would gain little and duplicate the validation.
 */
import type { TreeTxn, Txn } from '@conclave/core/internal'
import { TuplePacker } from './tuple-packer.ts'
import { txnCodes } from './txn-tuple.ts'

/** An upper bound for the encoded size of a single-znode txn, without its path and data. */
const maxTokenBytes = 96

/** The number of header fields after the type: time, session, request id. */
const headerFieldCount = 3

/** The header of a txn. The changes inside a transaction have none. */
type TxnHeader = Pick<Txn, 'timeMs' | 'session' | 'requestId'>

/** Packs txns one after another. Reuses its memory. */
export class TxnPacker {
  readonly #packer = new TuplePacker()

  /** Starts an array of `count` txns, after `before` reserved bytes. */
  begin(before: number, count: number): void {
    this.#packer.at = before
    this.#array(count)
  }

  /** Adds a common txn. Returns false, and adds nothing, if it is another kind. */
  add(txn: Txn): boolean {
    const began = this.#packer.at
    if (hasValidHeader(txn) && this.#add(txn)) return true
    this.#packer.at = began
    return false
  }

  /** Adds a txn that is already packed. */
  addPacked(packed: Uint8Array): void {
    this.#packer.raw(packed)
  }

  /** Returns a copy of all packed bytes, followed by `after` uninitialized bytes. */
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
   * Writes the change of one znode, alone or in a transaction. Returns false if the fast path does not support it; the
   * caller must then discard the partial output.
   */
  #change(txn: TreeTxn, header: TxnHeader | null): boolean {
    const packer = this.#packer
    const { path } = txn
    const data = 'data' in txn ? txn.data : null
    packer.ensureCapacity(maxTokenBytes + path.length + (data === null ? 0 : data.length))
    switch (txn.type) {
      case 'set':
        this.#begin(4, txnCodes.set, header)
        if (!packer.ascii(path)) return false
        packer.data(data)
        packer.number(txn.version)
        return true
      case 'create':
        if (txn.acl !== null) return false
        this.#begin(7, txnCodes.create, header)
        if (!packer.ascii(path)) return false
        packer.data(data)
        packer.number(txn.ephemeralOwner)
        packer.number(txn.reap)
        packer.number(txn.parentCreateCount)
        packer.byte(0xc0)
        return true
      case 'delete':
      case 'check':
        this.#begin(2, txnCodes[txn.type], header)
        return packer.ascii(path)
      case 'set-acl':
        return false
    }
  }

  /** Begins a tuple of `length` fields: writes its type, and the header if it has one. */
  #begin(length: number, code: number, header: TxnHeader | null): void {
    const packer = this.#packer
    if (header === null) {
      packer.byte(0x90 | length)
      packer.byte(code)
      return
    }
    packer.byte(0x90 | (length + headerFieldCount))
    packer.byte(code)
    packer.number(header.timeMs)
    packer.number(header.session)
    packer.number(header.requestId)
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

function hasValidHeader({ timeMs, session, requestId }: TxnHeader): boolean {
  return (
    Number.isSafeInteger(timeMs) && Number.isSafeInteger(session) && Number.isSafeInteger(requestId)
  )
}
