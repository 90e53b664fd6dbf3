/**
 * Finds writes with an unknown outcome whose effect a client has read. If only one write can explain a read, that write
 * took effect before the read returned. This bound greatly reduces the linearizability search (C11).
 */
import { returnOf, stepsOf, type CallEntry } from './entry.ts'
import { ancestorsOf, childOf, writtenPaths } from './path-groups.ts'

/** Maps each such write to the return time of the first read that observed it. */
export function readBy(calls: readonly CallEntry[]): Map<CallEntry, number> {
  const writers = new Map<string, Set<CallEntry>>()
  for (const call of calls) {
    if (call.outcome === 'not-applied') continue
    for (const trace of evidenceOfWrite(call)) {
      writers.set(trace, (writers.get(trace) ?? new Set()).add(call))
    }
  }
  const guessed = new Set(calls.flatMap(guessedPrefixes))
  const read = new Map<CallEntry, number>()
  for (const call of calls) {
    if (call.outcome !== 'ok') continue
    for (const trace of evidenceOfRead(call)) {
      const [path = ''] = trace.split(' ')
      // Any unanswered sequential create with this prefix (the path without its 10 digits) could be the writer.
      if (guessed.has(path.slice(0, -10))) continue
      const [writer, ...others] = writers.get(trace) ?? []
      if (writer?.outcome !== 'unknown' || others.length > 0) continue
      read.set(writer, Math.min(read.get(writer) ?? Infinity, returnOf(call)))
    }
  }
  return read
}

/** Returns the path prefixes of a call's sequential creates, if its outcome, and so the full paths, are unknown. */
function guessedPrefixes(call: CallEntry): string[] {
  if (call.outcome !== 'unknown') return []
  return stepsOf(call).flatMap((step) =>
    step.type === 'create' && step.sequential === true ? [step.path] : [],
  )
}

/** Returns what a read can show of a write, as keys: `/a` means that /a exists, and `/a x` that it has the value x. */
function evidenceOfWrite(call: CallEntry): string[] {
  const { operation } = call
  const paths = writtenPaths(call)
  const withParents = operation.type === 'create' && operation.parents === true
  const ancestors = withParents ? ancestorsOf(operation.path) : []
  const traces = stepsOf(call).flatMap((step, index) => {
    const path = paths[index] ?? null
    if (path === null || step.type === 'delete' || step.type === 'check') return []
    const data = step.value === null ? [] : [`${path} ${step.value}`]
    return step.type === 'create' ? [path, ...data] : data
  })
  return [...ancestors, ...traces]
}

function evidenceOfRead({ operation, result }: CallEntry): string[] {
  if (!('read' in operation) || result === null || result === undefined) return []
  const { path } = operation
  const { value } = result
  const traces = [path, ...(result.names ?? []).map((name) => childOf(path, name))]
  return value === undefined || value === null ? traces : [`${path} ${value}`, ...traces]
}
