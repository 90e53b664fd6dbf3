/** Describes `conclave serve` for help and completion. main.ts runs it directly, without loading the other commands. */
import { serveFlags, usage } from '../configuration/serve-options.ts'
import { UsageError } from '../configuration/usage.ts'
import { defineCommand } from '../frame/command.ts'

export const serve = defineCommand({
  name: 'serve',
  about: 'Runs a peer, with a port for ZooKeeper clients',
  form: '[flags]',
  flags: serveFlags,
  help: usage,
  examples: [],
  async run() {
    throw new UsageError('write serve first: conclave serve [flags]')
  },
})
