/** Reads flags as `conclave serve` does, so that a command and the server mean the same peer. */
import { serveFlags, type ServeOptions } from '../../configuration/serve-options.ts'
import type { Flags } from '../../frame/command.ts'

/** Returns the options of a server with those of the command's `own` flags that `serve` has too. */
export async function serveOptionsFrom(
  given: Readonly<Record<string, string | boolean | undefined>>,
  own: Flags,
): Promise<ServeOptions> {
  const { readFlags } = await import('../../configuration/serve-flags.ts')
  const { configurationOf } = await import('../../configuration/configuration.ts')
  const args = Object.entries(given).flatMap(([name, value]) =>
    name in own && name in serveFlags && typeof value === 'string' ? [`--${name}=${value}`] : [],
  )
  return (await configurationOf({ ...(await readFlags(args)), ignoresClients: true })).options
}
