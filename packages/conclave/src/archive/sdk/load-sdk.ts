/** Loads the SDK of a cloud or the driver of a database, which is an optional dependency: the application's, or else the one beside Conclave. */
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { argv } from 'node:process'
import { workerData } from 'node:worker_threads'
import { CoordinationError } from '@conclave/core/internal'
import { tolerateSdkRejections } from './sdk-rejections.ts'
import type { BundledSdks, SdkName } from './webpack-sdks.ts'

declare const __webpack_require__: unknown

/** Throws `BAD_OPTION` if the package is missing. `user` says what needs it. */
export function loadSdk(name: SdkName, user: string): unknown {
  tolerateSdkRejections()
  if (name === 'pg') nameRuntime()
  const file = findFrom(argv[1] ?? '', name) ?? findFrom('package.json', name)
  const sdk: unknown = file === undefined ? loadBeside(name) : createRequire(file)(file)
  if (sdk !== undefined) return sdk
  throw new CoordinationError(
    'BAD_OPTION',
    `${user} needs the package ${name}: run \`npm install ${name}\``,
  )
}

/**
 * Gives a peer's thread the `navigator` of later versions of Node. Without it, `pg` creates a `Response` to find out
 * whether it runs on Cloudflare, which loads all of `fetch` and compiles its WebAssembly.
 */
function nameRuntime(): void {
  const isPeerThread = workerData === 'peer' || workerData === 'spare'
  if (isPeerThread && !('navigator' in globalThis))
    Reflect.set(globalThis, 'navigator', { userAgent: 'Node.js/20' })
}

function findFrom(origin: string, name: SdkName): string | undefined {
  try {
    return createRequire(resolve(origin)).resolve(name)
  } catch {
    return undefined
  }
}

/**
 * Loads the SDK of a global command, which is started through a link, or that of the single executable. The names are
 * literals within a `try`, so that Next.js and bundlers take the SDKs that are installed, and do not miss the others.
 */
function loadBeside(name: SdkName): unknown {
  // oxlint-disable typescript/no-require-imports
  try {
    // webpack would warn of each missing SDK, but skips this branch. Only webpack can resolve the request after it.
    if (typeof __webpack_require__ !== 'function') {
      switch (name) {
        case '@aws-sdk/client-s3':
          return require('@aws-sdk/client-s3')
        case '@azure/identity':
          return require('@azure/identity')
        case '@azure/storage-blob':
          return require('@azure/storage-blob')
        case 'google-auth-library':
          return require('google-auth-library')
        case 'pg':
          return require('pg')
      }
    }
    return (require('!!./webpack-sdks.cjs!./webpack-sdks.cjs') as BundledSdks)[name]?.()
  } catch {
    return undefined
  }
}
