/** Rewords library errors for CLI users, so that the advice names flags and commands instead of API options. */
import { reasonOf } from '../configuration/usage.ts'

type Explain = (path: string, command: string) => string

const explanations: Readonly<Record<string, Explain>> = {
  NO_NODE: (path, command) =>
    command === 'create'
      ? `the parent of ${path} does not exist; create it first, or add --parents`
      : command === 'load'
        ? `the parent of ${path} does not exist; it needs an earlier line in the dump`
        : `${path} does not exist`,
  NODE_EXISTS: (path, command) =>
    command === 'load'
      ? `${path} exists already; add --existing keep, or --existing replace`
      : `${path} exists already; conclave set replaces its value`,
  NOT_EMPTY: (path) => `${path} has children; --recursive deletes them, too`,
  NO_AUTH: (path, command) =>
    command === 'dump'
      ? `the dump is incomplete: this session may not read ${path}, its whole ACL, or some of its children; prove an identity with --auth-file, --jaas-file or --tls-cert. --skip-unreadable leaves out children that it may not read`
      : `this session may not do that to ${path}; prove an identity with --auth-file, --jaas-file or --tls-cert`,
  BAD_VERSION: (path, command) =>
    command === 'dump'
      ? `the dump is not from one moment: the tree is too large for one read, and ${path} has changed meanwhile; stop the writers, take a backup, or add --allow-changes`
      : `${path} has another version; conclave stat shows it`,
}

/** Returns the message to print for an error of this command. */
export function explanationOf(error: unknown, command: string): string {
  const { code, path } = (error ?? {}) as { readonly code?: unknown; readonly path?: unknown }
  const explain = typeof code === 'string' ? explanations[code] : undefined
  if (reasonOf(error).includes('admits only authenticated clients')) {
    return 'the server admits only authenticated clients; pass --jaas-file, or --tls-cert and --tls-key'
  }
  if (explain !== undefined && typeof path === 'string') return explain(path, command)
  return reasonOf(error)
    .replace(
      /^connect \S+ took longer than its timeoutMs of \d+: (.*)$/s,
      'no answer in time: $1; see conclave status',
    )
    .replace(/^option servers is /, '--to is ')
    .replace('(pass the secret of the replicas)', '(set SECRET to the secret of the replicas)')
    .replace(/^option minToken is /, '--min-token is ')
    .replace(/^option maxMemoryBytes is /, '--max-memory-bytes is ')
}
