/** `conclave follow`: prints the messages of a topic, or of direct channels, until interrupted. */
import type { TopicEvent } from 'conclave/recipes'
import { wholeNumber } from '../../frame/arguments.ts'
import { defineCommand } from '../../frame/command.ts'
import { UsageError } from '../../configuration/usage.ts'
import { whileWaiting } from '../../frame/silence.ts'
import { jsonLine, printable } from '../../text/printable.ts'
import { followDirect } from './follow-direct.ts'
import { appFlag, resolveZnode } from './app-path.ts'

export const follow = defineCommand({
  name: 'follow',
  about: 'Prints each message of a topic, or of direct channels',
  form: 'PATH',
  flags: {
    app: appFlag,
    since: {
      value: 'OFFSET',
      about: 'begin after this offset, or with the oldest message: oldest',
    },
    direct: { about: 'follow the direct channels of this name; needs --app' },
    count: { value: 'N', about: 'end after N lines' },
  },
  details: `A line has the offset, and the message as JSON with binary data in base64. A line with gap says that messages are
missing there. With --direct, the channel takes the place of the offset.`,
  examples: [
    'follow orders --app /shop',
    'follow /shop/topics/orders --since oldest --json',
    'follow cursors --direct --app /shop',
  ],
  async run(invocation) {
    const { flags, screen, isJson } = invocation
    let leftCount = wholeNumber(flags.count, '--count', 1) ?? Infinity
    if (flags.direct) {
      if (flags.since !== undefined)
        throw new UsageError('direct channels keep no messages: leave out --since')
      return followDirect(invocation, flags.app, leftCount)
    }
    const { session, path } = await resolveZnode(invocation, 'topics', flags)
    const { followTopic } = await import('conclave/internal')
    await whileWaiting(session, invocation, async (signal) => {
      for await (const event of await followTopic(session, path, { since: flags.since, signal })) {
        await screen.write(isJson ? jsonLine(printable(event)) : textOf(event))
        leftCount -= 1
        if (leftCount === 0) break
      }
      session.alive.throwIfAborted()
    })
    return undefined
  },
})

function textOf(event: TopicEvent<unknown>): string {
  if (event.type === 'gap') return `gap: messages are missing here (${event.reason})\n`
  return `${event.offset}  ${jsonLine(printable(event.message))}`
}
