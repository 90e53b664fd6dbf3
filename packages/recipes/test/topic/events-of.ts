import type { Subscription, TopicEvent } from 'conclave/recipes'

/** Takes the next events. */
export async function take<T>(events: Subscription<T>, count: number): Promise<TopicEvent<T>[]> {
  const taken: TopicEvent<T>[] = []
  while (taken.length < count) {
    const { done, value } = await events.next()
    if (done === true) break
    taken.push(value)
  }
  return taken
}

/** Takes the next events: of a message its value, of a gap `gap: REASON`. */
export async function messagesOf<T>(events: Subscription<T>, count: number): Promise<unknown[]> {
  const taken = await take(events, count)
  return taken.map((event) => (event.type === 'gap' ? `gap: ${event.reason}` : event.message))
}

export function numbers(count: number): number[] {
  return Array.from({ length: count }, (_, at) => at)
}
