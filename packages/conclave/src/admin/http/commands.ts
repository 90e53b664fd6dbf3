/** The commands of ZooKeeper's AdminServer. `@conclave/zookeeper` knows their names and fields. */
import { adminCommands, isWritingCommand } from '@conclave/zookeeper'
import { json, type Answer } from './answers.ts'
import type { Asked } from './asked.ts'

/** Returns links to all commands, as ZooKeeper does. They are relative, because a framework may add a prefix. */
export function listCommands({ path }: Asked): Answer {
  const folder = path.endsWith('/') ? '' : 'commands/'
  const links = adminCommands.map((name) => `<a href="${folder}${name}">${name}</a>\n<br/>\n`)
  return { status: 200, type: 'text/html; charset=utf-8', body: links.join('') }
}

/** Runs a command. An unknown one has status 200 and an `error`, as in ZooKeeper. */
export async function runCommand({ peer, isWritable }: Asked, name: string): Promise<Answer> {
  if (isWritingCommand(name) && !isWritable) {
    const error = 'This command is refused: the handler is not writable'
    return json({ command: name, error }, 403)
  }
  return json(await peer.inspect({ about: 'command', name }))
}
