/** Lets operator tools subscribe to a topic with a single session, without joining its app. */
import { CoordinationError, type Session } from '@conclave/core'
import { parentOf } from '@conclave/core/internal'
import { checkCallOptions } from '@conclave/runtime'
import { remainingLimits } from '../support/calls/deadline.ts'
import { link } from '../support/abort-signals.ts'
import { systemClock as clock } from '../support/clock.ts'
import { systemEntropy as entropy } from '../support/entropy.ts'
import { sessionsOf } from '../support/calls/sessions.ts'
import type { Subscription } from './subscription.ts'
import { headerOf } from './topic-znodes.ts'
import { subscribeKeys, Topic, type SubscribeOptions } from './topic.ts'
import { Topics } from './topics.ts'

/**
 * Subscribes to the topic at `path`, such as `/shop/topics/orders`. The subscription ends with the session. Rejects
 * with `BAD_ARGUMENT` if there is no such topic. A service calls `app.topic(name).subscribe()` instead.
 */
export async function followTopic<T = unknown>(
  session: Session,
  path: string,
  options: SubscribeOptions = {},
): Promise<Subscription<T>> {
  checkCallOptions(options, subscribeKeys)
  const { since, signal, timeoutMs } = options
  const remaining = remainingLimits(options, clock)
  const root = await session.find(path, { read: 'linearizable', signal, timeoutMs })
  if (root === undefined || headerOf(root.data) === undefined) {
    const message = `there is no topic at ${path}: it exists while a service uses it; check the name`
    throw new CoordinationError('BAD_ARGUMENT', message, { path })
  }
  const sessions = sessionsOf(session, clock, entropy)
  const guest = { sessions, clock, entropy, onError: () => undefined, isGuest: true }
  const topic = new Topic<T>(new Topics(parentOf(path), guest), path, undefined)
  const over = signal === undefined ? session.alive : link(session.alive, signal).signal
  return topic.subscribe({ ...remaining(), since, signal: over })
}
