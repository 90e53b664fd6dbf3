/** The settings that say which service a peer belongs to. It tells them to the processes that share its directory. */
import type { RequestListener } from 'node:http'
import { formatAddress } from '@conclave/core/internal'
import { protocolVersions } from '@conclave/net'
import { routeOf } from '../../archive/origin.ts'
import { endpointOf } from '../../archive/url/archive-options.ts'
import type { PeerOptions } from '../../options/options.ts'

/** Served only on the socket file. */
export const settingsPath = '/v1/settings'

/** Processes of different versions compare these texts. */
export interface ServiceSettings {
  /** The form of the option `ensemble`. */
  readonly form: string
  readonly name: string | null
  /** The bucket and prefix, with the server if one is named. */
  readonly bucket: string | null
  /** As in a head. */
  readonly route?: string | undefined
  readonly applicationSchema?: string | undefined
  /** The highest version of the peers' protocol. A peer that does not tell it is too old. */
  readonly protocolVersion?: number
}

export function settingsOf(options: PeerOptions): ServiceSettings {
  const { discovery, archive } = options
  const endpoint = archive === null ? undefined : endpointOf(archive.place)
  const server = endpoint === undefined ? '' : ` at ${new URL(endpoint).host}`
  return {
    form: formOf(options),
    name: discovery?.name || null,
    bucket: archive && archive.label.replace(/\/+$/, '') + server,
    route: archive === null ? undefined : routeOf(archive),
    applicationSchema: archive?.applicationSchema,
    protocolVersion: protocolVersions.max,
  }
}

/** Processes of other versions compare this text, so it stays. Messages say "shared storage" instead. */
export const registryForm = 'discovery by a bucket'

/** Adds the route for the settings to the handler of the socket file. */
export function withSettings(handler: RequestListener, options: PeerOptions): RequestListener {
  return (request, response) => {
    if (request.url === settingsPath) response.end(JSON.stringify(settingsOf(options)))
    else handler(request, response)
  }
}

function formOf({ discovery, network }: PeerOptions): string {
  if (discovery === null) return network === null ? "'standalone'" : 'a list of members'
  const { source } = discovery
  if (source.type === 'list') return source.addresses.map(formatAddress).sort().join()
  if ('name' in source) return `${source.type}://${source.name}`
  return source.type === 'registry' ? registryForm : 'discovery by a function'
}
