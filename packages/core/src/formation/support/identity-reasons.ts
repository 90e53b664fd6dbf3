/** The refusals of identity.ts as sentences. Each names what differs, and the step that resolves it. `label` is the URL of the archive. */

/** How a process differs from the service of a head. */
export interface Difference {
  readonly hasOtherSecret: boolean
  readonly schemas: { readonly own: string; readonly recorded: string } | undefined
  /** The value of the setting `adopt` that accepts the difference. */
  readonly adoption: string
}

/** A replica that runs where the service does not. `site` is that of the service. */
export type Stranger =
  | { readonly type: 'preview' }
  | { readonly type: 'no-site'; readonly site: string }

export function describeStranger(stranger: Stranger, label: string): string {
  if (stranger.type === 'preview')
    return `this process is the preview of a pull request, so it does not start the service in ${label}. Give each preview its own database, or its own conclave.prefix`
  return `the service in ${label} belongs to the site ${stranger.site}, and this process runs on no known platform, so it does not start that service. If it does belong there, add conclave.site=${stranger.site} to its URL`
}

export function describeDifference(
  { hasOtherSecret, schemas, adoption }: Difference,
  label: string,
): string {
  const [own, recorded] = [schemas?.own, schemas?.recorded].map((one) => JSON.stringify(one))
  const differences = [
    ...(hasOtherSecret ? ['another secret'] : []),
    ...(schemas ? [`the schema ${String(recorded)}, while this URL has ${String(own)}`] : []),
  ]
  const same = hasOtherSecret ? `its SECRET${schemas ? ' and schema' : ''}` : 'its schema'
  const prefix = isDatabase(label) ? 'conclave.prefix' : 'path'
  return `${label} belongs to a service with ${differences.join(', and ')}. If this is that service, use ${same}. If it is another one, give it its own ${prefix} in the URL. Only if no other service needs the data there, as in a copy for staging or after a lost secret, take it over: add ${adoptSetting(label, adoption)} to the URL`
}

/** For a storage that names members which serve, but do not write to it. */
export function describeCopy(label: string, adoption: string): string {
  const adopt = `To work on a copy, use another SECRET, and add ${adoptSetting(label, adoption)} to the URL`
  if (!isDatabase(label))
    return `${label} names replicas that still serve with this secret, but have not written to it, so it may be a copy. ${adopt}. To move the service, run \`conclave backups move\`. At another address of the same bucket, this ends with their next write, within 10 s, or once they have stopped`
  const target = /\/\/([^?]*)/.exec(label)?.[1] ?? 'HOST/DATABASE'
  return `${label} has been restarted, restored or copied, and the replicas that it names still serve with this secret. ${adopt}. For a move, or another address of the same database, add conclave.movedTo=${target} to the URL. After a restart, this ends by itself`
}

export function describeMove(label: string, to: string): string {
  return `cannot continue at ${label}, because it has been moved to ${to}: use that URL. To come back, run \`conclave backups move\` from that URL to this one`
}

function adoptSetting(label: string, adoption: string): string {
  return `${isDatabase(label) ? 'conclave.' : ''}adopt=${adoption}`
}

function isDatabase(label: string): boolean {
  return label.startsWith('postgres:')
}
