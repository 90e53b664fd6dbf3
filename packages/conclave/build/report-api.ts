/**
 * Writes the public API to `docs/api`, one report for each entry point, with names and signatures only.
 * A change of the API then shows in its review. With `--check` the reports are compared, not written.
 * Reads the declarations in `dist`.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  CompilerState,
  Extractor,
  ExtractorConfig,
  ExtractorLogLevel,
} from '@microsoft/api-extractor'

const projectFolder = fileURLToPath(new URL('../../..', import.meta.url))
const reportFolder = fileURLToPath(new URL('../../../docs/api', import.meta.url))

/** Each entry point in `dist`, by the name of its report. */
const entries = {
  conclave: 'index',
  'conclave-backup': 'backup',
  'conclave-dashboard': 'dashboard',
  'conclave-fastify': 'fastify',
  'conclave-http': 'http',
  'conclave-keyv': 'keyv',
  'conclave-metrics': 'metrics',
  'conclave-nest': 'nest',
  'conclave-node-cron': 'node-cron',
  'conclave-recipes': 'recipes',
  'conclave-socket-io': 'socket-io',
  'conclave-stores': 'stores',
  'conclave-testing': 'testing',
}

function configOf(report: string, entry: string, reportTempFolder: string): ExtractorConfig {
  const silent = { default: { logLevel: ExtractorLogLevel.None } }
  return ExtractorConfig.prepare({
    configObject: {
      projectFolder,
      mainEntryPointFilePath: `<projectFolder>/dist/${entry}.d.cts`,
      newlineKind: 'lf',
      compiler: {
        overrideTsconfig: {
          extends: './tsconfig.base.json',
          compilerOptions: { customConditions: [], types: ['node'] },
          include: ['dist/*.d.cts'],
        },
      },
      apiReport: { enabled: true, reportFileName: report, reportFolder, reportTempFolder },
      docModel: { enabled: false },
      dtsRollup: { enabled: false },
      tsdocMetadata: { enabled: false },
      // TypeDoc checks the comments.
      messages: { tsdocMessageReporting: silent },
    },
    configObjectFullPath: undefined,
    packageJsonFullPath: join(projectFolder, 'package.json'),
  })
}

/** Reports every entry point. Returns what is wrong, one line each. */
function reportApi(isCheck: boolean, scratch: string): string[] {
  const outdated: string[] = []
  const mentioned = new Set<string>()
  const exported = new Set<string>()
  // All entry points are in one program, which is read once.
  let compilerState: CompilerState | undefined
  for (const [report, entry] of Object.entries(entries)) {
    const config = configOf(report, entry, scratch)
    compilerState ??= CompilerState.create(config)
    const { apiReportChanged } = Extractor.invoke(config, {
      compilerState,
      localBuild: !isCheck,
      messageCallback: (message) => {
        const [, name] = /^The symbol "(\w+)" needs to be exported/.exec(message.text) ?? []
        if (name !== undefined) mentioned.add(name)
        message.handled = message.logLevel !== ExtractorLogLevel.Error
      },
    })
    if (apiReportChanged && isCheck) outdated.push(`docs/api/${report}.api.md`)
    const text = readFileSync(join(scratch, `${report}.api.md`), 'utf8')
    for (const [, name = ''] of text.matchAll(/^export \w+ (\w+)/gm)) exported.add(name)
  }
  return [
    ...outdated.map((file) => `${file} is out of date: run \`npm run api\` and commit the result`),
    ...[...mentioned]
      .filter((name) => !exported.has(name))
      .map((name) => `the API mentions the type ${name}: export it from an entry`),
  ]
}

const scratch = mkdtempSync(join(tmpdir(), 'conclave-api-'))
try {
  mkdirSync(reportFolder, { recursive: true })
  const problems = reportApi(process.argv.includes('--check'), scratch)
  for (const problem of problems) process.stderr.write(`${problem}\n`)
  if (problems.length > 0) process.exitCode = 1
} finally {
  rmSync(scratch, { recursive: true })
}
