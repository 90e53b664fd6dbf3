/** SASL between other programs and ours: the Java client, kazoo and Kafka on peers, and `connect()` on Apache ZooKeeper. */
import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'conclave'
import { join as joinApp } from 'conclave/recipes'
import { SwitchedProxy } from '../../packages/conclave/test/remote/switched-proxy.ts'
import { startApacheZooKeeper } from '../support/processes/apache-zookeeper.ts'
import { freePorts } from '../support/processes/free-ports.ts'
import { ServiceProcess } from '../support/processes/service-process.ts'
import { until } from '../support/processes/waiting.ts'
import { servingEnsemble } from './ensemble.ts'
import { classPath, output, pathOf, python } from './programs.ts'

const jaasFile = pathOf('java/jaas.conf')
const javaOptions = [
  `-Djava.security.auth.login.config=${jaasFile}`,
  // Otherwise recent versions of ZooKeeper refuse DIGEST-MD5.
  '-Dzookeeper.fips-mode=false',
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=error',
  '-XX:TieredStopAtLevel=1',
]

/** Runs a program on servers that require SASL: three peers, or Apache ZooKeeper. */
async function protectedBy(
  onApache: boolean,
  program: (servers: string) => Promise<string>,
): Promise<string> {
  const served = onApache
    ? await apache()
    : await servingEnsemble({ requireAuth: true, sasl: { jaasFile } })
  const printed = await program(served.servers).finally(() => served.close())
  return printed.trim().split('\n').join(', ')
}

async function apache(): Promise<{ servers: string; close(): Promise<void> }> {
  const [clientPort = 0] = await freePorts(1)
  const settings = {
    clientPort,
    clientPortAddress: '127.0.0.1',
    'authProvider.1': 'org.apache.zookeeper.server.auth.SASLAuthenticationProvider',
    sessionRequireClientSASLAuth: true,
  }
  const folder = await mkdtemp(join(tmpdir(), 'conclave-apache-'))
  const server = await startApacheZooKeeper(folder, { settings, java: javaOptions })
  return { servers: `127.0.0.1:${clientPort}`, close: () => server.close() }
}

async function clients(servers: string): Promise<string> {
  const program = pathOf('java/SaslProgram.java')
  const [java, kazoo] = await Promise.all([
    output('java', ...javaOptions, '-cp', await classPath(), program, servers),
    output(await python(), pathOf('python/kazoo_sasl.py'), servers),
  ])
  return `Java: ${java}kazoo: ${kazoo}`
}

async function ownSessions(server: string): Promise<string> {
  const proxy = new SwitchedProxy(Number(server.split(':')[1]))
  await proxy.listen()
  const acl = [{ permissions: 'all', scheme: 'auth', id: '' }]
  const app = await joinApp(`zk://127.0.0.1:${proxy.port}`, '/shop', { sasl: { jaasFile }, acl })
  const address = `zk://${server}`
  const eve = await connect(address, { sasl: { jaasFile, section: 'Eve' } })
  await app.lock('invoice', async ({ proof }) => {
    await assert.rejects(eve.delete(proof.path), { code: 'NO_AUTH' })
    const session = await app.session()
    proxy.cut()
    const { acl: stored } = await session.getAcl(proof.path)
    assert.deepEqual(stored, [{ permissions: 'rwcda', scheme: 'sasl', id: 'ann' }])
  })
  await assert.rejects(connect(address, { sasl: { jaasFile, section: 'Wrong' } }), {
    code: 'AUTH_FAILED',
  })
  await assert.rejects(joinApp(address, '/shop'), /admits only authenticated clients/)
  await Promise.all([app.close(), eve.close()])
  proxy.close()
  return 'authenticated, even after a reconnect; wrong and no credentials are refused'
}

async function kafka(servers: string): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'conclave-kafka-'))
  const [port = 0] = await freePorts(1)
  const settings = [
    `zookeeper.connect=${servers}/kafka`,
    'zookeeper.set.acl=true',
    `listeners=PLAINTEXT://127.0.0.1:${port}`,
    `log.dirs=${join(folder, 'logs')}`,
    'broker.id=1',
    'offsets.topic.replication.factor=1',
    'offsets.topic.num.partitions=1',
    'group.initial.rebalance.delay.ms=0',
  ]
  const file = join(folder, 'server.properties')
  await writeFile(file, settings.join('\n'))
  const java = [...javaOptions, '-cp', await classPath('kafka.pom.xml')]
  await using eve = await connect(`zk://${servers}`, { sasl: { jaasFile, section: 'Eve' } })
  const broker = new ServiceProcess({
    command: ['java', ...java, 'kafka.Kafka', file],
    channel: 'text',
  })
  try {
    const registration = '/kafka/brokers/ids/1'
    await until('the broker is registered', async () => {
      assert(broker.isUp, broker.text)
      return (await eve.exists(registration)) !== undefined
    })
    const printed = await output(
      'java',
      ...java,
      pathOf('java/KafkaProgram.java'),
      `127.0.0.1:${port}`,
    )
    const { acl } = await eve.getAcl('/kafka/brokers/topics/orders')
    assert(acl.some(({ scheme, id }) => scheme === 'sasl' && id === 'ann'))
    await assert.rejects(eve.delete(registration), { code: 'NO_AUTH' })
    return `${printed}the topic has the ACL ${acl.map((line) => Object.values(line).join(':')).join(' ')}`
  } finally {
    await broker.kill()
    await rm(folder, { recursive: true, force: true })
  }
}

/** A program that starts its own servers, and returns what it has seen. */
type OwnProgram = (onApache: boolean) => Promise<string>

export const authenticating: Readonly<Record<string, OwnProgram>> = {
  sasl: (onApache) => protectedBy(onApache, clients),
  'sasl-session': () => protectedBy(true, ownSessions),
}

/** These take longer. */
export const namedOnly: Readonly<Record<string, OwnProgram>> = {
  kafka: (onApache) => protectedBy(onApache, kafka),
}
