/** Loads the interpreter with one version of the package. */
import { pathToFileURL } from 'node:url'
import { bundled } from '../../../support/processes/one-file.ts'
import type { Release } from '../../../support/releases.ts'
import { releasedProgram } from '../../../system/acceptance/released-program.ts'
import type { interpret } from './interpreter.ts'

export type Version = typeof interpret

const entry = 'test/compat/released/programs/interpreter.ts'

/** Without a release, loads the sources of this checkout. */
export async function loadVersion(release?: Release): Promise<Version> {
  const { href } =
    release === undefined
      ? pathToFileURL(await bundled(entry))
      : await releasedProgram(entry, release)
  const load = async (url: string): Promise<Version> =>
    ((await import(url)) as { readonly interpret: Version }).interpret
  const plain = await load(href)
  // A second instance, because a module can keep the globals that it has found while loading.
  const faked = await withFakeTimers(() => load(`${href}?faked`))
  return (program, seed) =>
    program.hasFakeTimers ? withFakeTimers(() => faked(program, seed)) : plain(program, seed)
}

/** Replaces what Jest's fake timers replace, with timers that never fire. */
async function withFakeTimers<T>(fn: () => Promise<T>): Promise<T> {
  const globals = ['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask']
  const places = [
    [process, 'nextTick'] as const,
    ...globals.map((name) => [globalThis, name] as const),
  ]
  const originals = places.map(([object, name]): unknown => Reflect.get(object, name))
  for (const [object, name] of places) Reflect.set(object, name, () => undefined)
  try {
    return await fn()
  } finally {
    for (const [index, [object, name]] of places.entries())
      Reflect.set(object, name, originals[index])
  }
}
