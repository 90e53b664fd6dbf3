/** A session's open questions to the lock table: who has a lock, and the request to take it from them. */
import type { LockRefusal, LockRow, LockValue } from '@conclave/core/internal'
import { listen, type Abortable } from '../../support/abort-signals.ts'
import type { TableConversation } from './table-conversation.ts'

export type Answer = readonly LockRow[] | LockRefusal

export interface Question {
  /** One of `lockOps`, its path in the ensemble, and its further fields. */
  readonly op: number
  readonly path: string
  readonly fields: readonly number[]
  /** True if the host answers from its own copy, which can be behind the leader's, or ahead of a quorum's. */
  readonly isLocal: boolean
}

interface OpenQuestion extends Question {
  readonly settle: (answer: Answer) => void
}

export class TableQuestions {
  readonly #conversation: TableConversation
  readonly #open = new Map<number, OpenQuestion>()

  constructor(conversation: TableConversation) {
    this.#conversation = conversation
  }

  get size(): number {
    return this.#open.size
  }

  /** Rejects with the reason of the signal if that aborts first. */
  ask(id: number, question: Question, signal: Abortable): Promise<Answer> {
    return new Promise((resolve, reject: (reason: Error) => void) => {
      signal.throwIfAborted()
      const release = listen(signal, () => {
        this.#open.delete(id)
        reject(signal.reason as Error)
      })
      const settle = (answer: Answer): void => {
        release()
        this.#open.delete(id)
        resolve(answer)
      }
      this.#open.set(id, { ...question, settle })
      this.#send(id, question)
    })
  }

  /** An empty text asks for the question again. */
  onAnswer(id: number, text: string): void {
    const question = this.#open.get(id)
    if (question === undefined) return
    if (text === '') this.#send(id, question)
    else question.settle(JSON.parse(text) as LockRow[])
  }

  onRefused(id: number, refusal: LockRefusal): void {
    this.#open.get(id)?.settle(refusal)
  }

  refuseAll(refusal: LockRefusal): void {
    for (const { settle } of this.#open.values()) settle(refusal)
  }

  /** Asks the local questions again, or the others. */
  repeat(isLocal: boolean): void {
    for (const [id, question] of this.#open)
      if (question.isLocal === isLocal) this.#send(id, question)
  }

  #send(id: number, { op, path, fields, isLocal }: Question): void {
    const values: LockValue[] = [op, id, path, ...fields]
    if (isLocal) this.#conversation.askLocally(values)
    else this.#conversation.batch(path.length)?.push(...values)
  }
}
