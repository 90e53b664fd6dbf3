/**
 * Real containers for the long runs, by `runc`. Needs root. The image is this machine's /usr and Node, with a project in
 * /app. A container has its own processes, mounts and limits, but the host's network, so it listens on a free port of 127.0.0.1.
 */
import { execFile, spawn } from 'node:child_process'
import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'

/** The user and group of every container. */
export const containerUser = 1000

export interface ContainerOptions {
  /** The folder that becomes /app, read-only, and the working directory. `containerUser` must be able to read it. */
  readonly project: string
  /** The command. `node` is on the path. */
  readonly args: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  /** Writable folders of the host, by their paths in the container. See `newVolume`. */
  readonly volumes?: Readonly<Record<string, string>>
  /** Makes everything but the volumes read-only, /tmp included. Default: false. */
  readonly isRootReadOnly?: boolean
  /** The memory limit, without swap. Default: none. */
  readonly memoryBytes?: number
}

const run = promisify(execFile)

/** Returns a new folder below `parent` that a container can write to. */
export function newVolume(parent: string): string {
  const folder = mkdtempSync(join(parent, 'volume-'))
  chownSync(folder, containerUser, containerUser)
  return folder
}

export class Container {
  /** Resolves with the exit code, which is 137 after a kill, once the container is removed. */
  readonly ended: Promise<number>
  /** All that it has written to stdout and stderr. */
  text = ''
  readonly #id: string

  /** Starts the container. */
  constructor(options: ContainerOptions) {
    const bundle = mkdtempSync(join(tmpdir(), 'conclave-container-'))
    this.#id = basename(bundle)
    const root = join(bundle, 'rootfs')
    mkdirSync(join(root, 'tmp'), { recursive: true })
    chmodSync(join(root, 'tmp'), 0o1777)
    for (const name of ['bin', 'lib', 'lib64']) symlinkSync(`usr/${name}`, join(root, name))
    writeFileSync(join(bundle, 'config.json'), JSON.stringify(specOf(options)))
    const child = spawn('runc', ['run', '--bundle', bundle, this.#id], {
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (chunk) => (this.text += String(chunk)))
    this.ended = new Promise<number>((resolve, reject) => {
      child.once('error', reject).once('close', (code) => resolve(code ?? 137))
    }).finally(() => rmSync(bundle, { recursive: true, force: true }))
  }

  /** Runs a command in the container, as `kubectl exec` does, and returns its stdout. Rejects if it fails. */
  async exec(...args: readonly string[]): Promise<string> {
    return (await run('runc', ['exec', this.#id, ...args])).stdout
  }

  /** Sends a signal, unless the container has ended, and returns the exit code. */
  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<number> {
    // This fails while the container is still being created, and after its end.
    const signalled = (): Promise<boolean> =>
      run('runc', ['kill', this.#id, signal]).then(
        () => true,
        () => false,
      )
    const hasEnded = this.ended.then(() => true)
    while (!(await Promise.race([hasEnded, signalled()])));
    return this.ended
  }
}

/** Returns the OCI runtime configuration. Like Kubernetes' restricted profile, it grants no capability. */
function specOf({
  project,
  args,
  env,
  volumes = {},
  isRootReadOnly = false,
  memoryBytes,
}: ContainerOptions): object {
  const bind = (destination: string, source: string, mode: 'ro' | 'rw'): object => ({
    destination,
    source,
    type: 'bind',
    options: ['rbind', mode],
  })
  const variables = Object.entries({ PATH: '/opt:/usr/bin', HOME: '/', ...env })
  return {
    ociVersion: '1.0.2',
    root: { path: 'rootfs', readonly: isRootReadOnly },
    process: {
      args,
      cwd: '/app',
      env: variables.map(([name, value]) => `${name}=${value}`),
      user: { uid: containerUser, gid: containerUser },
      capabilities: {},
      noNewPrivileges: true,
    },
    mounts: [
      { destination: '/proc', type: 'proc', source: 'proc' },
      { destination: '/dev', type: 'tmpfs', source: 'tmpfs', options: ['nosuid', 'mode=755'] },
      // Node reads its memory limit here.
      { destination: '/sys/fs/cgroup', type: 'cgroup', source: 'cgroup', options: ['ro'] },
      bind('/usr', '/usr', 'ro'),
      bind('/opt/node', process.execPath, 'ro'),
      bind('/app', project, 'ro'),
      ...Object.entries(volumes).map(([path, folder]) => bind(path, folder, 'rw')),
    ],
    linux: {
      namespaces: ['pid', 'ipc', 'uts', 'mount', 'cgroup'].map((type) => ({ type })),
      resources:
        memoryBytes === undefined ? {} : { memory: { limit: memoryBytes, swap: memoryBytes } },
    },
  }
}
