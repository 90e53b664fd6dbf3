/** `conclave backups prune`: deletes the tails that no queue has. Without `--force`, it only lists them. */
import type { Invocation } from '../../frame/command.ts'
import { jsonLine, tableOf } from '../../text/printable.ts'

export async function prune(
  { values: [, url = ''], limits: { signal }, screen, isJson }: Invocation,
  force: boolean,
): Promise<void> {
  const { pruneTails } = await import('conclave/internal')
  const tails = await pruneTails(url, { dryRun: !force, signal })
  const rows = tails.map(({ queue, jobCount }) => [queue, String(jobCount)])
  if (isJson) await screen.write(jsonLine({ tails, deleted: force }))
  else if (rows.length === 0) screen.note('the database has no tail without a queue')
  else {
    await screen.write(tableOf(rows, ['QUEUE', 'JOBS']))
    screen.note(force ? 'these jobs are deleted' : 'add --force to delete these jobs')
  }
}
