/**
 * Writes the pages of options from the doc comments of the public option types. With `--check` they are
 * compared, not written. Fails for an option without a meaning, for an optional one without a sentence
 * "Default: ….", and for an exported `…Options` type that `pages` lacks.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'

const root = fileURLToPath(new URL('../../..', import.meta.url))

interface Page {
  /** The name in `docs`. */
  readonly file: string
  readonly title: string
  readonly preface: string
  /** For each exported type of a chapter, where an application passes it. */
  readonly chapters: Readonly<Record<string, Readonly<Record<string, string>>>>
}

const pages: readonly Page[] = [
  {
    file: 'options.md',
    title: 'Options',
    preface: `What a service can set. \`join({ ensemble, secret }, path)\` needs nothing else. [Advanced options](advanced-options.md) has
limits, timing, ZooKeeper's port, sessions and backups, and the flags of the command \`conclave\` are in [its own page](command-line.md).`,
    chapters: {
      'Joining and closing': {
        ServiceOptions:
          'The first argument of `join()`, and of `connectToService()`. Most services set only `ensemble` and `secret`. Includes the other options of [`OpenOptions`](#openoptions), except `id`.',
        ClientOptions: 'For `join()` of a [script or worker](start/scripts-and-workers.md).',
        JoinOptions: 'The third argument of `join()`.',
        AppOptions: 'The other options of `join()`.',
        CloseOnSignalsOptions: 'The option `closeOnSignals`.',
        CloseOptions: 'For `app.close()`.',
        Call: 'Taken by the calls of peers, sessions and recipes that can wait.',
      },
      Recipes: {
        JobOptions: 'For `app.schedule()`.',
        RunOptions: 'The runs of a job, and of stored schedules.',
        RetryOptions: 'The option `retry`.',
        SchedulesOptions: 'For `app.schedules()`.',
        PlanOptions: 'For `set()` of stored schedules.',
        PlanListOptions: 'For `list()` of stored schedules, and for `listPlans()`.',
        QueueLimits: 'For `app.queue()`.',
        QueueDefaults: 'Also for `app.queue()`.',
        AddOptions: 'For `add()` and `run()` of a queue, and for each job of `addAll()`.',
        WorkerOptions: 'For `work()` of a queue.',
        QueueRetryOptions: "The option `retry` of a queue's job or worker.",
        QueueGroupLimits: 'The option `perGroup` of a queue.',
        QueueKeep: 'The option `keep` of a queue.',
        JobListOptions: 'For `list()` of a queue.',
        ClearOptions: 'For `clear()` of a queue.',
        RetryAllOptions: 'For `retryAll()` of a queue.',
        StepOptions: "For `step()` of a queue's job.",
        WaitForOptions: "For `waitFor()` of a queue's job.",
        GroupCall: 'For the calls of a queue that can concern one group.',
        JobWatchOptions: 'For `watch()` of a queue.',
        SignalOptions: 'For `signal()` of a queue.',
        QueueDeleteOptions: 'For `delete()` of a queue.',
        LockCall: 'For `app.lock()`.',
        LockRunCall: 'For the other calls of an app that run a function with a lock or a permit.',
        AcquireCall: 'For `app.acquire()` and `app.tryAcquire()`.',
        HoldCall: 'For `acquire()`, `tryAcquire()`, and the classes of locks and semaphores.',
        TimeLimits: 'For locks, `once`, jobs and stored schedules.',
        OnceCall: 'For `app.once()`.',
        PartitionOptions: 'For `app.partitions()`.',
        DiscoveryOptions: 'For `app.discover()`.',
        ValueOptions: 'For `app.value()`.',
        ValueFormat: 'How a value is stored as text.',
        TopicOptions: 'For `app.topic()` and `app.channels()`.',
        SubscribeOptions: 'For `subscribe()` of a topic.',
        DirectChannelsOptions: 'For direct channels of `app.channels()`.',
        ListenerOptions: 'For `subscribe()` of channels.',
        CacheOptions: 'For `app.cache()`.',
        MapOptions: 'For `app.map()`.',
        DirectMapOptions: 'For a direct map of `app.map()`.',
        MapWriteOptions: 'For `set()`, `add()`, `update()` and `getOrSet()` of a map.',
        PrefixOptions: 'For `keys()`, `entries()` and `clear()` of a map.',
        LimiterOptions: 'For `app.limiter()`.',
        TakeOptions: 'For `take()`, `wait()`, `peek()` and `giveBack()` of a limiter.',
        SizeLimits: 'For maps and limiters.',
        WorkOptions: 'For `app.eachSession()`.',
        ReadOptions: 'For `session.get()` and all other reads.',
        OverviewOptions: 'For `overview()`.',
      },
      Adapters: {
        AdapterOptions:
          'For `ConclaveModule.forRoot()` of `conclave/nest`. Also named `HostedAppOptions`.',
        ConclaveModuleAsyncOptions:
          "For `ConclaveModule.forRootAsync()`, beside NestJS's `imports`.",
        FastifyAdapterOptions:
          'For the plugin of `conclave/fastify`. Also named `ConclavePluginOptions`.',
        KeyvOptions: 'For `KeyvConclave` of `conclave/keyv`.',
        SessionStoreOptions: 'For the stores of sessions in `conclave/stores`.',
        DestroySessionsOptions: 'For `destroySessions()` of `conclave/stores`.',
        SocketIoOptions: 'For `createAdapter()` of `conclave/socket.io`.',
        RateLimitStoreOptions:
          'For the [rate limiters](frameworks/stores.md) of `conclave/stores`.',
        RunCoordinatorOptions: 'For `runCoordinator()` of `conclave/node-cron`.',
      },
      Monitoring: {
        HttpHandlerOptions: 'For `httpHandler()` of `conclave/http`.',
        DashboardOptions: 'For `dashboard()` of `conclave/dashboard`.',
        InstrumentOptions: 'For `instrument()` of `conclave/metrics`.',
      },
      Testing: {
        EnsembleOptions: 'For `ensemble()` of `conclave/testing`.',
        CheckOptions: 'For `checkHistory()`.',
      },
      Peers: {
        OpenOptions: 'For `join()`, `open()` and `share()` of a peer with an id.',
        ReplicaOptions:
          'For `open()` and `share()` of [identical replicas](production/deploying.md). Includes the other options of [`OpenOptions`](#openoptions).',
        EnsembleDiscovery: 'The option `ensemble` of identical replicas.',
        LinkTlsOptions: 'The option `tls` of a peer.',
        TlsCredentials: 'A certificate and its key, as PEM.',
      },
    },
  },
  {
    file: 'advanced-options.md',
    title: 'Advanced options',
    preface: `What few services need. [Options](options.md) has the others.`,
    chapters: {
      'Limits and timing': {
        Limits: 'The option `limits` of a peer.',
        Timing: 'The option `timing` of a peer. Give every peer the same values.',
      },
      'Listed members': {
        EnsembleMember: 'An element of `ensemble`.',
        ReconfigureOptions: 'For `peer.reconfigure()`.',
        HandOverOptions: 'For `peer.handOver()`.',
      },
      'The port for ZooKeeper clients': {
        ZooKeeperOptions: 'The option `zookeeper` of a peer: the client port.',
        SecurePortOptions: 'The option `zookeeper.secure`: the client port with TLS.',
        SaslUserList:
          'The option `zookeeper.sasl`: the [users](zookeeper/sasl-and-acls.md) of a peer.',
        JaasFile: 'The option `sasl` of a peer or of a client, as a file.',
      },
      Sessions: {
        WaitOptions: 'For `peer.ready()` and other calls that may wait for a quorum.',
        SessionOptions: 'For `peer.session()`.',
        SharedSessionOptions: 'For `session()` of a peer from `share()`.',
        ConnectOptions: 'For `connect()`.',
        SaslCredentials: 'The option `sasl` of `connect()` and `join()`.',
        CreateOptions: 'For `session.create()`.',
        SetOptions: 'For `session.set()`.',
        DeleteOptions: 'For `session.delete()`.',
        SetAclOptions: 'For `session.setAcl()`.',
        WatchOptions: 'For `session.watch()`.',
        SavedOptions: 'For `session.saved()`.',
        ScanOptions: 'For `session.scan()`.',
        QuotaLimits: 'For `session.setQuota()`.',
        QuotaAmount: 'A soft or hard quota.',
        OpeningOptions: 'What `join()` passes to a function that opens its sessions.',
      },
      'Recipes on a single session': {
        QueueOptions: 'For the classes of locks, semaphores and elections.',
        HolderOptions: 'For the classes of locks and semaphores.',
        LockOptions: 'For `new Lock()`.',
        ElectionOptions: 'For `new Election()`.',
        ScheduleOptions: 'For `new Schedule()`.',
        OnceOptions: 'For `new Once()`.',
        PartitionerOptions: 'For `new Partitioner()`.',
        GroupOptions: 'For `new Group()`.',
        BarrierOptions: 'For `new Barrier()`.',
        CounterOptions: 'For `new Counter()`.',
        JobControlOptions: 'For `new JobControl()`.',
      },
      Backups: {
        RestoreOptions: 'For `restore()` of `conclave/backup`.',
        ImportOptions: 'For `importZooKeeper()` of `conclave/backup`.',
        RecoverOptions: 'For `recover()`. `orderRecovery()` takes `dir`, `minToken` and `force`.',
        RewindOptions: 'For `rewindBackup()` and `resetBackup()`.',
        RestoreServiceOptions: 'For `restoreService()`.',
        RestoreMapOptions: 'For `restoreMap()`.',
        TailOptions:
          'For `dump()`, `exportBackup()`, `moveBackup()`, `rewindBackup()`, `restore()` and `restoreService()`.',
        DumpOptions: 'For `dump()`.',
        LoadOptions: 'For `load()`.',
      },
    },
  },
]

/** The page of each type. */
const listed = new Map(
  pages.flatMap(({ file, chapters }) =>
    Object.values(chapters).flatMap((types) =>
      Object.keys(types).map((name) => [name, file] as const),
    ),
  ),
)
/** Types that applications pass as `Partial<…>`. */
const partial = new Set(['Limits', 'Timing'])
const problems: string[] = []

const { entryPoints } = JSON.parse(readFileSync(join(root, 'typedoc.json'), 'utf8')) as {
  entryPoints: string[]
}

// A `ts.Program` would read every source. Only the files between an entry point and its options are parsed.
const parsed = new Map<string, ts.SourceFile>()

function parse(path: string): ts.SourceFile {
  const file =
    parsed.get(path) ??
    ts.createSourceFile(path, readFileSync(path, 'utf8'), ts.ScriptTarget.Latest, true)
  parsed.set(path, file)
  return file
}

/** Returns the names that a file imports or exports in braces, each with the module that it is from. */
function bindingsOf(file: ts.SourceFile): { name: string; original: string; from: string }[] {
  return file.statements.flatMap((node) => {
    if (!ts.isImportDeclaration(node) && !ts.isExportDeclaration(node)) return []
    const list = ts.isImportDeclaration(node) ? node.importClause?.namedBindings : node.exportClause
    const from = node.moduleSpecifier
    if (list === undefined || !('elements' in list) || from === undefined) return []
    return list.elements.map(({ name, propertyName = name }) => ({
      name: name.text,
      original: propertyName.text,
      from: from.getText().slice(1, -1),
    }))
  })
}

/** Returns the declaration of a type that a file declares, imports or exports, if it is one of ours. */
function declarationOf(
  name: string,
  file: ts.SourceFile,
): ts.InterfaceDeclaration | ts.TypeAliasDeclaration | undefined {
  for (const node of file.statements) {
    const isType = ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node)
    if (isType && node.name.text === name) return node
  }
  const binding = bindingsOf(file).find((one) => one.name === name)
  if (binding === undefined || !/^(\.|@conclave\/)/.test(binding.from)) return undefined
  const { resolvedModule } = ts.resolveModuleName(
    binding.from,
    file.fileName,
    { moduleResolution: ts.ModuleResolutionKind.Bundler, customConditions: ['@conclave/source'] },
    ts.sys,
  )
  return resolvedModule && declarationOf(binding.original, parse(resolvedModule.resolvedFileName))
}

/** Returns the option types that the entry points export, by name. */
function exportedInterfaces(): Map<string, ts.InterfaceDeclaration> {
  const found = new Map<string, ts.InterfaceDeclaration>()
  for (const file of entryPoints.map((path) => parse(join(root, path)))) {
    for (const { name } of bindingsOf(file)) {
      if (!listed.has(name) && !name.endsWith('Options')) continue
      const node = declarationOf(name, file)
      if (node !== undefined && ts.isInterfaceDeclaration(node)) found.set(name, node)
    }
  }
  return found
}

const linkTo = (name: string, text = name): string =>
  `[\`${text}\`](${listed.get(name) ?? ''}#${name.toLowerCase()})`
const oneLine = (text: string): string => text.replace(/\s+/g, ' ').trim()

function commentOf(node: ts.Node): string {
  const comment = ts.getJSDocCommentsAndTags(node).find(ts.isJSDoc)?.comment
  return oneLine(ts.getTextOfJSDocComment(comment) ?? '')
}

/** Returns a type as it is written, without `undefined` and `readonly`. Aliases of unions are spelled out. */
function textOf(type: ts.TypeNode): string {
  if (ts.isUnionTypeNode(type)) {
    const defined = type.types.filter((one) => one.kind !== ts.SyntaxKind.UndefinedKeyword)
    return defined.map(textOf).join(' | ')
  }
  if (ts.isParenthesizedTypeNode(type) || ts.isTypeOperatorNode(type)) return textOf(type.type)
  if (ts.isArrayTypeNode(type)) return `${textOf(type.elementType)}[]`
  if (ts.isTypeLiteralNode(type)) {
    const names = type.members.map((member) => member.name?.getText())
    return `{ ${names.join(', ')} }`
  }
  const union = literalUnionOf(type)
  return union === undefined ? oneLine(type.getText()) : textOf(union.type)
}

/** Returns the alias that a type names, if it is a choice such as `'local' | 'linearizable'`. */
function literalUnionOf(type: ts.TypeNode): ts.TypeAliasDeclaration | undefined {
  if (!ts.isTypeReferenceNode(type)) return undefined
  const node = declarationOf(type.typeName.getText(), type.getSourceFile())
  if (node === undefined || !ts.isTypeAliasDeclaration(node)) return undefined
  return ts.isUnionTypeNode(node.type) && node.type.types.some(ts.isLiteralTypeNode)
    ? node
    : undefined
}

/** Returns the members of the object types that are written inside a type. */
function nestedIn(node: ts.Node): readonly ts.TypeElement[] {
  if (ts.isTypeLiteralNode(node)) return node.members
  if (ts.isFunctionTypeNode(node)) return []
  return node.getChildren().flatMap(nestedIn)
}

/** The defaults that `conventions` states for all options. */
const usualDefault = /^Default: (none|false|no (limit|TLS|SASL|groups|port|such port))\.$/
const conventions =
  'An option that names no default is off, unset or unlimited. One that names no type is a number: of milliseconds if its name ends with `Ms`, and of bytes if it ends with `Bytes`. The type `Bytes` is `Uint8Array | string`.'

/** Returns the meaning of an option without the unit that its name already gives. */
function withoutUnit(name: string, meaning: string): string {
  if (name.endsWith('Ms')) return meaning.replace(/,? in ms\b/, '')
  return name.endsWith('Bytes') ? meaning.replace(/,? in bytes\b/, '') : meaning
}

/** Options whose comments say in other words what that of another type says. */
const describedBy: Readonly<Record<string, string>> = {
  'OpenOptions.onWait': 'AppOptions',
  'WaitOptions.onWait': 'AppOptions',
  'OpeningOptions.onWait': 'AppOptions',
  'OpeningOptions.sessionTimeoutMs': 'AppOptions',
  'RestoreOptions.minToken': 'OpenOptions',
}

/** The type under which each text of an option first appears. */
const firstOwners = new Map<string, string>()

/** Returns the line of an option, and those of its fields. A repeated option is a link to the first. */
function linesOf(owner: string, member: ts.TypeElement, prefix = ''): string[] {
  if (!ts.isPropertySignature(member) || member.type === undefined) return []
  if (ts.getJSDocTags(member).some((tag) => tag.tagName.text === 'internal')) return []
  const name = prefix + member.name.getText()
  const comment = commentOf(member)
  const [sentence = '', value] = /\bDefault: (.+?)\.(?: |$)/.exec(comment) ?? []
  const meaning = comment.replace(sentence, '').trim()
  const isOptional = member.questionToken !== undefined || partial.has(owner)
  if (meaning === '') problems.push(`${owner}.${name}: its doc comment has no meaning`)
  if (isOptional && value === undefined) {
    problems.push(`${owner}.${name}: its doc comment has no sentence "Default: …."`)
  }
  const type = textOf(member.type)
  const target = type.match(/\w+/g)?.find((word) => listed.has(word))
  const shownType = target === undefined ? `\`${type}\`` : linkTo(target, type)
  const absence = isOptional ? sentence.trim().replace(usualDefault, '') : '**Required.**'
  const typed = type === 'number' ? '' : ` ${shownType}.`
  const line = `- **\`${name}\`**:${typed} ${withoutUnit(name, meaning)} ${absence}`.trim()
  const first = describedBy[`${owner}.${name}`] ?? firstOwners.get(line)
  if (first !== undefined) return [`- **\`${name}\`**: as in ${linkTo(first)}.`]
  firstOwners.set(line, owner)
  const fieldPrefix = `${name}${type.endsWith('[]') ? '[]' : ''}.`
  return [line, ...nestedIn(member.type).flatMap((field) => linesOf(owner, field, fieldPrefix))]
}

/** These mean the same in every recipe, so only `AppOptions` describes them. */
function isForTests({ name }: ts.TypeElement): boolean {
  return ['clock', 'entropy'].includes(name?.getText() ?? '')
}

function sectionOf(name: string, use: string, node: ts.InterfaceDeclaration): string {
  const bases = (node.heritageClauses ?? [])
    .flatMap((clause) => clause.types.map((base) => base.expression.getText()))
    .filter((base) => listed.has(base))
  const links = bases.map((base) => linkTo(base)).join(' and ')
  const inherited = links === '' ? '' : ` Includes ${links}.`
  const repeated = name === 'AppOptions' ? [] : node.members.filter(isForTests)
  const names = repeated.map((member) => `\`${member.name?.getText()}\``).join(' and ')
  const also = names === '' ? '' : ` Also takes [${names}](options.md#appoptions).`
  const lines = node.members.flatMap((member) =>
    repeated.includes(member) ? [] : linesOf(name, member),
  )
  return `### ${name}\n\n${use}${inherited}${also}\n\n${lines.join('\n')}`.trim()
}

const interfaces = exportedInterfaces()
for (const [name, { members }] of interfaces) {
  // An interface without members is another name for the one that it extends.
  if (!listed.has(name) && members.length > 0) problems.push(`${name}: add it to pages`)
}

function render({ file, title, preface, chapters }: Page): string {
  const anchorOf = (chapter: string): string => chapter.toLowerCase().replaceAll(' ', '-')
  const parts = [
    `# ${title}`,
    '<!-- Generated from doc comments by `npm run api`. Edit the comments, not this page. -->',
    preface,
    conventions,
    Object.keys(chapters)
      .map((chapter) => `- [${chapter}](#${anchorOf(chapter)})`)
      .join('\n'),
  ]
  for (const [chapter, types] of Object.entries(chapters)) {
    parts.push(`## ${chapter}`)
    for (const [name, use] of Object.entries(types)) {
      const node = interfaces.get(name)
      if (node === undefined) problems.push(`${name}: no entry point exports this interface`)
      else parts.push(sectionOf(name, use, node))
    }
  }
  return `${parts.join('\n\n').replaceAll(`](${file}#`, '](#')}\n`
}

for (const page of pages) {
  const [path, text] = [join(root, 'docs', page.file), render(page)]
  if (!process.argv.includes('--check')) writeFileSync(path, text)
  else if (readFileSync(path, 'utf8') !== text) {
    problems.push(`docs/${page.file} is out of date: run \`npm run api\` and commit the result`)
  }
}
for (const problem of problems) process.stderr.write(`${problem}\n`)
if (problems.length > 0) process.exitCode = 1
