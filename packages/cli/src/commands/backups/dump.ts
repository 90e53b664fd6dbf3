/** `conclave dump`: znodes as lines of JSON, which people can edit and `conclave load` reads. */
import type { Unreadable } from 'conclave/backup'
import { reasonOf } from '../../configuration/usage.ts'
import { defineCommand } from '../../frame/command.ts'
import { whileAnswered } from '../../frame/silence.ts'
import { jsonLine, onOneLine } from '../../text/printable.ts'
import { pathFrom } from '../znodes/walk-flags.ts'
import { progressOn } from './progress.ts'

export const dump = defineCommand({
  name: 'dump',
  about: 'Prints a subtree as lines of JSON, for load',
  form: '[PATH]',
  flags: {
    'skip-unreadable': { about: 'leave out what this session may not read; default: fail' },
  },
  details: `All lines are from the same moment. Versions, times and TTLs are not in them; a backup has everything. --timeout limits how long
the servers may be silent, not the whole dump. If it fails after its first line, its last line makes load fail too.`,
  examples: ['dump > all.jsonl', 'dump /app --to old:2181 | conclave load - --to new:2181'],
  async run({ values: [given = '/'], flags, ensemble, limits, screen }) {
    const reader = await ensemble.reader()
    const { dump: dumpFrom } = await import('conclave/backup')
    // On a terminal, the lines themselves show how far it is.
    const progress = screen.isTerminal ? undefined : progressOn(screen)
    const noteUnreadable = ({ path, count }: Unreadable): void =>
      screen.note(
        `left out ${String(count)} of the children of ${onOneLine(path)}: this session may not read them`,
      )
    const options = {
      onProgress: progress?.show,
      onUnreadable: flags['skip-unreadable'] ? noteUnreadable : undefined,
    }
    const output = { isBegun: false }
    try {
      await whileAnswered(reader, limits, async (signal) => {
        for await (const lines of dumpFrom(reader, pathFrom(given), { ...options, signal })) {
          signal.throwIfAborted()
          output.isBegun = true
          await screen.write(lines)
        }
      })
    } catch (error) {
      // A pipe hides the exit code, and whole lines look like a whole dump.
      const last = jsonLine({ incomplete: reasonOf(error) })
      if (output.isBegun) await screen.write(last).catch(() => undefined)
      throw error
    } finally {
      progress?.end()
    }
    return undefined
  },
})
