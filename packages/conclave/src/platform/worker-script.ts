/**
 * Where the program of a worker thread is. This version is for running from the sources, and bundles it on first use.
 * Every build replaces this module: see build/bundle-worker.ts.
 */

/** A path, or the program itself in the single executable. */
export type WorkerScript = { readonly file: string } | { readonly text: string }

let script: Promise<WorkerScript> | undefined

export function workerScript(): Promise<WorkerScript> {
  script ??= bundled()
  return script
}

async function bundled(): Promise<WorkerScript> {
  const bundler = new URL('../../build/bundle-worker.ts', import.meta.url).href
  const built = (await import(bundler)) as { readonly cachedWorker: () => Promise<string> }
  return { file: await built.cachedWorker() }
}
