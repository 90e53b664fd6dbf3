/** The refusals of identity/ as sentences. Each names what differs, and the step that resolves it. `label` is the URL of the archive. */
import { describeEnvironment, type Environment } from '../../ensemble/environment.ts'

/** How a process differs from the service of a head. */
export interface Difference {
  readonly hasOtherSecret: boolean
  readonly schemas: { readonly own: string; readonly recorded: string } | undefined
  /** The value of the setting `adopt` that accepts the difference. */
  readonly adoption: string
}

/** A process that runs where the service does not. `declaration` is the value of the setting `movedToSite` that accepts it. */
export type Stranger = { readonly declaration?: string | undefined } & (
  | { readonly type: 'preview' }
  | { readonly type: 'environment'; readonly own: Environment; readonly recorded: Environment }
  | { readonly type: 'site'; readonly own: string; readonly recorded: string }
)

export function describeStranger(stranger: Stranger, label: string): string {
  const separate = `its own ${isDatabase(label) ? 'database or conclave.prefix' : 'path in the URL'}`
  if (stranger.type === 'preview')
    return `this process is the preview of a pull request, so it neither joins nor starts the service in ${label}. Give each preview ${separate}`
  const move = (value: string): string =>
    `Only if the service moves here for good, stop its old replicas, and add ${setting(label, 'movedToSite', value)} to the URL`
  const { declaration } = stranger
  if (stranger.type === 'environment')
    return `the service in ${label} runs in ${describeEnvironment(stranger.recorded)}, and this process in ${describeEnvironment(stranger.own)}, so it neither joins nor starts that service. Give each environment ${separate}${declaration === undefined ? '' : `. ${move(declaration)}`}`
  const [own, recorded] = [stranger.own, stranger.recorded].map(describeSite)
  const fact = `the service in ${label} runs ${String(recorded)}, and this process ${String(own)}, so it does not start that service`
  return declaration === undefined
    ? `${fact}. If it does belong there, add conclave.site=${stranger.recorded} to its URL`
    : `${fact}. ${move(declaration)}`
}

/** Returns a phrase that can follow "runs". */
export function describeSite(name: string): string {
  return name === '' ? 'on no known platform' : `at the site ${name}`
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
  return `${label} belongs to a service with ${differences.join(', and ')}. If this is that service, use ${same}. If it is another one, give it its own ${prefix} in the URL. Only if no other service needs the data there, as in a copy for staging or after a lost secret, take it over: add ${setting(label, 'adopt', adoption)} to the URL`
}

/** For a storage that names members which serve, but do not write to it. */
export function describeCopy(label: string, adoption: string): string {
  const adopt = `To work on a copy, use another SECRET, and add ${setting(label, 'adopt', adoption)} to the URL`
  if (!isDatabase(label))
    return `${label} names replicas that still serve with this secret, but have not written to it, so it may be a copy. ${adopt}. To move the service, run \`conclave backups move\`. At another address of the same bucket, this ends with their next write, within 10 s, or once they have stopped`
  const target = /\/\/([^?]*)/.exec(label)?.[1] ?? 'HOST/DATABASE'
  return `${label} has been restarted, restored or copied, and the replicas that it names still serve with this secret. ${adopt}. For a move, or another address of the same database, add conclave.movedTo=${target} to the URL. After a restart, this ends by itself`
}

export function describeMove(label: string, to: string): string {
  return `cannot continue at ${label}, because it has been moved to ${to}: use that URL. To come back, run \`conclave backups move\` from that URL to this one`
}

function setting(label: string, name: string, value: string): string {
  return `${isDatabase(label) ? 'conclave.' : ''}${name}=${value}`
}

function isDatabase(label: string): boolean {
  return label.startsWith('postgres:')
}
