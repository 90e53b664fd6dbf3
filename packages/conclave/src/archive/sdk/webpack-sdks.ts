/**
 * A webpack loader, which load-sdk.ts names inline. webpack warns of each `require` of a missing package, even within a
 * `try`. So this generates a module that requires only the SDKs that are installed when the application is bundled.
 */
const sdkNames = [
  '@aws-sdk/client-s3',
  '@azure/identity',
  '@azure/storage-blob',
  'google-auth-library',
  'pg',
] as const

export type SdkName = (typeof sdkNames)[number]

/** The exports of the generated module. */
export type BundledSdks = Partial<Record<SdkName, () => unknown>>

interface LoaderContext {
  readonly context: string
  getResolve(): (folder: string, name: string) => Promise<unknown>
}

/** Returns the source of that module. The name of this function is webpack's. */
export async function pitch(this: LoaderContext): Promise<string> {
  const resolve = this.getResolve()
  const found = await Promise.allSettled(sdkNames.map((name) => resolve(this.context, name)))
  return sdkNames
    .filter((_, at) => found[at]?.status === 'fulfilled')
    .map((name) => `exports['${name}'] = () => require('${name}')\n`)
    .join('')
}
