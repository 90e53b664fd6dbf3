/**
 * Stands in for the container runtime. A pod has its own address, host name, process ids and root directory. Its image is
 * this machine's /usr with the installed project; an image with the tag `broken` crashes at every start.
 */
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import type { Server } from 'node:net'
import type { IContainer, IPodSpec, IVolume } from 'kubernetes-models/v1'
import { forwardBucket } from './bucket.ts'
import { api, bridge, hostAddress, stateFolder } from './control-plane.ts'
import { shell } from './shell.ts'

const asUser =
  'setpriv --reuid 1000 --regid 1000 --clear-groups env --chdir /app PATH=/opt:/usr/bin'
let count = 0

export class Sandbox {
  readonly address: string
  readonly #name: string
  readonly #network: string
  readonly #folder: string
  #launcher: ChildProcessWithoutNullStreams | undefined
  #bucketListener: Server | undefined

  constructor(name: string) {
    count += 1
    this.address = `10.244.${1 + Math.floor(count / 200)}.${1 + (count % 200)}`
    this.#name = name
    this.#network = `pod${count}`
    this.#folder = `${stateFolder}/pod${count}`
  }

  get isRunning(): boolean {
    return this.#launcher?.exitCode === null && this.#launcher.signalCode === null
  }

  async create({ subdomain }: IPodSpec): Promise<void> {
    const network = this.#network
    const domain = 'default.svc.cluster.local'
    const longName = subdomain === undefined ? '' : `${this.#name}.${subdomain}.${domain}`
    await shell(`
      ip netns add ${network}
      ip link add ${network} master ${bridge} up type veth peer eth0 netns ${network}
      printf '%s\\n' 'link set lo up' 'link set eth0 up' 'address add ${this.address}/16 dev eth0' | ip -netns ${network} -batch -
      mkdir -p ${this.#folder}/root/{app,dev,etc,opt,proc,tmp,usr}
      cd ${this.#folder}/root
      chmod 1777 tmp
      touch opt/node
      ln -s usr/{bin,lib,lib64} .
      printf '%s\\n' 'nameserver ${hostAddress}' 'search ${domain} svc.cluster.local' 'options ndots:5' > etc/resolv.conf
      printf '%s\\n' '127.0.0.1 localhost' '${this.address} ${longName} ${this.#name}' > etc/hosts`)
    this.#bucketListener = await forwardBucket(network)
  }

  /** Starts the container as the Dockerfile would. The working directory of this process is the project. */
  async start(spec: IPodSpec, container: IContainer): Promise<ChildProcessWithoutNullStreams> {
    const mounts: string[] = []
    for (const { name, mountPath, subPath } of container.volumeMounts ?? []) {
      const source = await this.#provide(spec.volumes!.find((one) => one.name === name)!)
      if (subPath === undefined) mounts.push(`mount --mkdir --bind ${source} .${mountPath}`)
      else mounts.push(`install -D ${source}/${subPath} .${mountPath}`)
    }
    const words = container.args ?? ['sh', 'start-peer.sh']
    const script = `
      hostname ${this.#name}
      mount --bind --read-only /usr usr
      mount --bind --read-only ${process.cwd()} app
      mount --bind --read-only ${process.execPath} opt/node
      mount --rbind /dev dev
      mount --types proc proc proc
      ${mounts.join('\n')}
      ${container.securityContext?.readOnlyRootFilesystem ? 'mount --bind --read-only tmp tmp' : ''}
      exec chroot . ${asUser} tini -- ${container.image?.endsWith(':broken') ? 'false' : words.join(' ')}`
    const isolation = ['unshare', '--mount', '--uts', '--pid', '--kill-child']
    this.#launcher = spawn(
      'nsenter',
      [`--net=/run/netns/${this.#network}`, ...isolation, 'sh', '-euc', script],
      { cwd: `${this.#folder}/root`, env: await this.#environmentOf(spec, container) },
    )
    return this.#launcher
  }

  /** Runs a command in the container, and returns its output. */
  exec(words: readonly string[]): Promise<string> {
    const namespaces = `--target ${this.#initPid} --mount --uts --net --pid --root`
    return shell(`nsenter ${namespaces} ${asUser} ${words.join(' ')}`)
  }

  signal(name: NodeJS.Signals): void {
    if (this.isRunning) process.kill(this.#initPid, name)
  }

  /** Unplugs the pod before it kills the container, so that no other pod sees a connection close. */
  async destroy(): Promise<void> {
    await shell(`ip link delete ${this.#network}; ip netns delete ${this.#network}`)
    this.signal('SIGKILL')
    this.#bucketListener?.close()
  }

  get #initPid(): number {
    const pid = this.#launcher!.pid!
    return Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'), 10) || pid
  }

  /** Returns the folder of a volume. That of a claim outlives the pod. */
  async #provide({ name, secret, configMap, persistentVolumeClaim }: IVolume): Promise<string> {
    const claim = persistentVolumeClaim?.claimName
    const folder = claim === undefined ? `${this.#folder}/${name}` : `${stateFolder}/${claim}`
    mkdirSync(folder, { recursive: true })
    const files = [
      ...(secret ? await entriesOf('secrets', secret.secretName) : []),
      ...(configMap ? await entriesOf('configmaps', configMap.name) : []),
    ]
    for (const [file, content] of files) writeFileSync(`${folder}/${file}`, content)
    await shell(`chgrp 1000 ${folder}; chmod g+ws ${folder}`)
    return folder
  }

  async #environmentOf(
    { nodeName }: IPodSpec,
    { env = [], envFrom = [] }: IContainer,
  ): Promise<NodeJS.ProcessEnv> {
    // A container runtime always sets HOME, and the SDK of AWS fails without it.
    const variables: NodeJS.ProcessEnv = {
      PATH: '/usr/sbin:/usr/bin',
      HOME: '/',
      HOSTNAME: this.#name,
    }
    const expand = (text: string, name: string): string => variables[name] ?? text
    for (const { secretRef } of envFrom) {
      const entries = await entriesOf('secrets', secretRef?.name).catch((error: unknown) => {
        if (secretRef?.optional === true && String(error).includes('NotFound')) return []
        throw error
      })
      for (const [name, value] of entries) variables[name] = value
    }
    for (const { name, value, valueFrom } of env) {
      const secret = valueFrom?.secretKeyRef
      if (secret) variables[name] = (await entriesOf('secrets', secret.name)).get(secret.key)
      else if (valueFrom?.fieldRef?.fieldPath === 'spec.nodeName') variables[name] = nodeName
      else variables[name] = value?.replaceAll(/\$\(([A-Z_]+)\)/g, expand)
    }
    return variables
  }
}

async function entriesOf(kind: 'secrets' | 'configmaps', name = ''): Promise<Map<string, string>> {
  const path = `namespaces/default/${kind}/${name}`
  const { data } = await api<{ data: Record<string, string> }>('GET', path)
  const decode = (text: string): string =>
    Buffer.from(text, kind === 'secrets' ? 'base64' : 'utf8').toString()
  return new Map(Object.entries(data).map(([key, text]) => [key, decode(text)]))
}
