/**
 * Locates the script of a worker thread. This module is only used when running from source, and bundles the script on
 * first use. Every build replaces the module: see build/bundle-worker.ts.
 */

/** The script's path, or its source text in the single-executable build. */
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
