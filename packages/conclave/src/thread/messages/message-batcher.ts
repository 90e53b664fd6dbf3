/** Collects messages for another thread, and sends them as one list at the end of the turn. */

type Post<Message> = (messages: readonly Message[], moved?: ArrayBuffer[]) => void

export class MessageBatcher<Message> {
  readonly #post: Post<Message>
  readonly #later: (callback: () => void) => void
  #waiting: Message[] = []

  /** `later` calls back at the end of the turn. */
  constructor(post: Post<Message>, later: (callback: () => void) => void) {
    this.#post = post
    this.#later = later
  }

  add(message: Message): void {
    this.#waiting.push(message)
    if (this.#waiting.length === 1) this.#later(() => this.flush())
  }

  /** Sends the collected messages now. The buffers in `moved` are transferred instead of copied. */
  flush(moved?: ArrayBuffer[]): void {
    if (this.#waiting.length === 0) return
    const messages = this.#waiting
    this.#waiting = []
    this.#post(messages, moved)
  }
}
