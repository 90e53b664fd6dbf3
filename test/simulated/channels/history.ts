/** What the publishers and listeners of a run have seen, and the checks of it. Times count events, so none are equal. */

export interface Published {
  readonly publisher: string
  readonly number: number
  readonly channel: string
  readonly at: number
  /** True once `publish` has resolved. */
  isSent: boolean
  /** Set if its replica has ended in a partition that began at this time, and so could never tell what it had published. */
  strandedSince?: number
}

export interface Heard {
  readonly name: string
  readonly channels: readonly string[]
  /** When `subscribe` resolved. */
  readonly since: number
  readonly deliveries: { readonly message: Published; readonly at: number }[]
  readonly gaps: number[]
  /** False once it has stopped, or its process has ended. Its last messages may then have been in flight. */
  isListening: boolean
  /** True if nothing in this run excuses a gap. */
  readonly isUndisturbed: boolean
}

export interface Finding {
  readonly kind: 'duplicate' | 'order' | 'loss' | 'gap' | 'outage'
  readonly text: string
}

export function findingsOf(heard: Heard, published: readonly Published[]): Finding[] {
  const findings: Finding[] = []
  const report = (kind: Finding['kind'], { publisher, number }: Published, what: string): void => {
    findings.push({ kind, text: `${heard.name}: message ${number} of ${publisher} ${what}` })
  }
  const deliveredAt = new Map<Published, number>()
  const highest = new Map<string, number>()
  for (const { message, at } of heard.deliveries) {
    const before = highest.get(message.publisher) ?? 0
    if (deliveredAt.has(message)) report('duplicate', message, 'has arrived twice')
    else if (message.number < before) report('order', message, `has arrived after ${before}`)
    deliveredAt.set(message, at)
    highest.set(message.publisher, Math.max(before, message.number))
  }

  // A gap must follow the lost message, and precede the next one of its publisher.
  const nextAt = new Map<string, number>()
  for (const message of published.toReversed()) {
    const { publisher, at, channel, isSent, strandedSince } = message
    const arrivedAt = deliveredAt.get(message)
    if (arrivedAt !== undefined) nextAt.set(publisher, arrivedAt)
    if (arrivedAt !== undefined || !isSent || at < heard.since || !heard.channels.includes(channel))
      continue
    const upTo = nextAt.get(publisher) ?? Infinity
    if (upTo === Infinity && !heard.isListening) continue
    // The others forget a replica that stays cut off. They can then only have reported its absence.
    if (strandedSince !== undefined && heard.since > strandedSince) continue
    const from = strandedSince ?? at
    if (!heard.gaps.some((gap) => gap > from && gap < upTo))
      report('loss', message, 'is lost without a gap')
  }
  if (heard.isUndisturbed && heard.gaps.length > 0)
    findings.push({ kind: 'gap', text: `${heard.name} has got a gap without a failure` })
  return findings
}
