/** `conclave sessions`: who is connected, and what they hold. */
import { defineCommand } from '../../frame/command.ts'
import { jsonLine, tableOf } from '../../text/printable.ts'
import { sessionReports } from './session-reports.ts'

export const sessions = defineCommand({
  name: 'sessions',
  about: 'Lists sessions, and the ephemeral znodes that they hold',
  details: `It asks the servers in --to with the four-letter words dump, cons and wchc. If they do not allow them, it finds only the
sessions that hold something. Enable them with conclave serve --words, or 4lw.commands.whitelist. With --dir it finds
all sessions, but not the addresses of clients.`,
  examples: ['sessions', "sessions --json | jq -r 'select(.holds != []) | .client'"],
  async run(invocation) {
    const { screen, isJson } = invocation
    const reports = (await sessionReports(invocation)).map((report) => ({
      ...report,
      // The lock table keeps its own notes there.
      holds: report.holds.filter((path) => !path.startsWith('/zookeeper/locks/')),
    }))
    if (isJson) {
      for (const report of reports) await screen.write(jsonLine(report))
      return undefined
    }
    const rows = reports.map(({ id, client, peer, timeoutMs, holds, watches }) => [
      id,
      client ?? '-',
      peer ?? '-',
      timeoutMs === undefined ? '-' : `${String(timeoutMs / 1_000)} s`,
      watches === undefined ? '-' : String(watches.length),
      holds.length > 3
        ? `${holds.slice(0, 3).join(' ')} and ${String(holds.length - 3)} more`
        : holds.join(' '),
    ])
    await screen.write(tableOf(rows, ['SESSION', 'CLIENT', 'PEER', 'TIMEOUT', 'WATCHES', 'HOLDS']))
    return undefined
  },
})
