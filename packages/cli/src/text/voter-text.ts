/** The warnings of `status` and `doctor` about voters, each with its remedy. */

export function missingVotersText(ids: readonly number[]): string {
  const [voters, them] =
    ids.length === 1 ? [`voter ${ids.join()} is`, 'it'] : [`voters ${ids.join(', ')} are`, 'them']
  return `${voters} missing: start ${them} again, or start new replicas`
}

export function castingVoteText(failure: string): string {
  return `the casting vote is not available, so writes stop if either voter fails: ${failure}`
}

export function noFailoverText(failure: string): string {
  return `writes stop if a replica fails: ${failure}`
}
