/** Runs the agreement of one limiter over the app's direct channels, on the app's clock. */
import { DirectChannels } from '../../channels/direct-channels.ts'
import type { DirectRouter } from '../../channels/direct-router.ts'
import { listen } from '../../support/abort-signals.ts'
import { startTimer } from '../../support/clock.ts'
import type { TableSessions } from '../../table/table-context.ts'
import type { Tallies } from '../counting/tallies.ts'
import { Agreement, type AgreementHost } from './agreement.ts'
import { tickMs } from './contacts.ts'
import { isMessage, type Message } from './messages.ts'

/** The version of the messages. */
const channel = '1'

/** The part of the agreement's host that concerns the counts and the topic. */
export type CarrierHost = Omit<
  AgreementHost,
  'publish' | 'startTick' | 'soon' | 'countOthers' | 'onArrived'
>

export class Carrier {
  readonly agreement: Agreement
  readonly #arrived: Promise<void>
  readonly #channels: DirectChannels
  #onArrived = (): void => undefined

  constructor(
    { clock, closing, detached }: TableSessions,
    router: DirectRouter,
    name: string,
    host: CarrierHost,
    tallies: Tallies,
  ) {
    this.#channels = new DirectChannels(router, name)
    this.#arrived = new Promise((resolve) => (this.#onArrived = resolve))
    let cancelTick: (() => void) | undefined
    const onTick = (): void => this.agreement.contacts.onTick()
    // The others learn of a message that is lost or left out from the next one, or from a gap.
    const publish = (message: Message): void => {
      if (router.isOpen) this.#channels.publish(channel, message).catch(() => undefined)
    }
    this.agreement = new Agreement(
      {
        ...host,
        publish,
        startTick: () =>
          (cancelTick = closing.aborted
            ? undefined
            : detached(() => startTimer(clock, tickMs, onTick))),
        soon: (callback) => void Promise.resolve().then(callback),
        onArrived: this.#onArrived,
        countOthers: (onAnswer) =>
          void this.#channels.subscriberCount(channel).then(
            (count) => onAnswer(count - 1),
            () => undefined,
          ),
      },
      tallies,
    )
    const leave = (): void => {
      this.agreement.leave()
      cancelTick?.()
    }
    if (closing.aborted) leave()
    else listen(closing, leave)
  }

  /** Resolves when this process has the takes of the others, or has given up on them. Rejects if no relay serves this app. */
  async join(): Promise<void> {
    const { contacts } = this.agreement
    const onMessage = (message: unknown): void => {
      if (isMessage(message)) contacts.onMessage(message)
    }
    await this.#channels.subscribe(channel, onMessage, { onGap: () => contacts.onGap() })
    this.agreement.arrival.begin()
    await this.#arrived
  }
}
