/** The application's thread does not load the engine, which runs in the peer's thread. One static import would undo that. */
import { build, type Plugin } from 'esbuild'
import { expect, test } from 'vitest'
import { root } from '../support/source-files.ts'

const withoutLazyImports: Plugin = {
  name: 'without-lazy-imports',
  setup: (bundling) =>
    bundling.onResolve({ filter: /./ }, ({ path, kind }) =>
      kind === 'dynamic-import' || !/^(\.|\/|@?conclave\b)/.test(path)
        ? { path, external: true }
        : undefined,
    ),
}

const entries = ['conclave/src/index', 'conclave/src/recipes', 'adapters/src/stores']

test.each(entries)('the entry %s loads no engine', async (entry) => {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: [`./packages/${entry}.ts`],
    bundle: true,
    write: false,
    metafile: true,
    platform: 'node',
    format: 'esm',
    conditions: ['@conclave/source'],
    plugins: [withoutLazyImports],
  })
  const used = Object.entries(Object.values(metafile.outputs)[0]?.inputs ?? {})
    .filter(([, { bytesInOutput }]) => bytesInOutput > 0)
    .map(([file]) => file)

  expect(used.length).toBeGreaterThan(20)
  expect(used.filter((file) => /\/(peer-core|driver|write-ahead-log)\.ts$/.test(file))).toEqual([])
})
