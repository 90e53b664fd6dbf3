/** The settings of ZooKeeper that a peer ignores, and why. */
import type { Properties } from './properties.ts'

interface Ignored {
  readonly reason: string
  /** The value that matches Conclave's behaviour, and so needs no warning. */
  readonly same?: string
}

const alwaysReplicated = { reason: 'every session that writes is replicated', same: 'false' }
const alwaysPurged = { reason: 'old data is always deleted' }
const logFiles = { reason: 'a peer chooses the size of its log files' }
const batches = { reason: 'a peer decides how many writes it syncs at once' }
const revocation = {
  reason: 'revoked certificates are not recognized; replace the authority to exclude one',
  same: 'false',
}
const onePortOneKind = {
  reason: 'a port takes connections with TLS or without, never both',
  same: 'false',
}
const renewal = { reason: 'SIGHUP reads the certificates again', same: 'false' }
const tlsOfNode = { reason: 'Node.js chooses the version of TLS and the ciphers' }

const ignored: Readonly<Record<string, Ignored>> = {
  dataLogDir: { reason: 'the log is in dataDir' },
  snapCount: { reason: 'snapshots are written continuously' },
  snapSizeLimitInKb: { reason: 'snapshots are written continuously' },
  preAllocSize: logFiles,
  txnLogSizeLimitInKb: logFiles,
  'autopurge.purgeInterval': alwaysPurged,
  'autopurge.snapRetainCount': alwaysPurged,
  forceSync: { reason: 'every write is synced to the disk', same: 'yes' },
  flushDelay: batches,
  maxWriteQueuePollTime: batches,
  maxBatchSize: batches,
  localSessionsEnabled: alwaysReplicated,
  localSessionsUpgradingEnabled: alwaysReplicated,
  skipACL: { reason: 'ACLs are always checked', same: 'no' },
  enforceQuota: { reason: 'hard quotas are always enforced', same: 'true' },
  extendedTypesEnabled: { reason: 'znodes with a TTL are always allowed', same: 'true' },
  electionAlg: { reason: 'there is one way to elect a leader', same: '3' },
  'jute.maxbuffer': { reason: 'set limits.maxDataBytes in a JSON file with the options of open()' },
  maxCnxns: { reason: 'set limits.maxHostedSessions in a JSON file with the options of open()' },
  leaderServes: { reason: 'a leader always serves clients', same: 'yes' },
  observerMasterPort: { reason: 'observers connect to the leader' },
  syncEnabled: { reason: 'observers always keep their data on disk', same: 'true' },
  portUnification: onePortOneKind,
  'client.portUnification': onePortOneKind,
  sslQuorumReloadCertFiles: renewal,
  'client.certReload': renewal,
  serverCnxnFactory: { reason: 'every port of a peer can use TLS' },
  'audit.enable': { reason: 'there is no audit log', same: 'false' },
  requireClientAuthScheme: {
    reason:
      'ZooKeeper ignores it, too; to keep other clients out, set sessionRequireClientSASLAuth=true',
  },
  allowSaslFailedClients: { reason: 'a client that fails SASL is disconnected', same: 'false' },
  'SASLAuthenticationProvider.superPassword': {
    reason: 'add user_super to the JAAS file, and set superUser=super',
  },
  jaasLoginRenew: { reason: 'it is for Kerberos, which is not supported' },
  'DigestAuthenticationProvider.digestAlg': { reason: 'digests are SHA-1', same: 'sha1' },
}

/** Ignored settings that are matched by pattern. */
const ignoredGroups: readonly (readonly [start: RegExp, why: Ignored])[] = [
  [/^ssl\.(quorum\.)?(crl|ocsp)$/, revocation],
  [/^ssl\.(quorum\.)?(protocol|enabledProtocols|ciphersuites)$/, tlsOfNode],
  [/^admin\./, { reason: 'the port for HTTP has no TLS and no login' }],
  [/^metricsProvider\./, { reason: 'the metrics are at /metrics of admin.serverPort' }],
  [/^multiAddress\./, { reason: 'only the first address of a server is used', same: 'false' }],
  [/^(server|group|weight)\./, { reason: 'the servers are in dynamicConfigFile' }],
  [/^jvm\./, { reason: 'a peer does not run in Java' }],
  [
    /^quorum\.auth\./,
    {
      reason: 'there is no SASL between servers; they use certificates or a secret',
      same: 'false',
    },
  ],
  [/^kerberos\./, { reason: 'Kerberos is not supported; SASL has only DIGEST-MD5', same: 'false' }],
]

/** Returns a warning for each setting that was not read, except `standaloneEnabled`, which zoo-cfg.ts handles. */
export function ignoredSettings(cfg: Properties): readonly string[] {
  return cfg.unknownKeys.flatMap((key) => {
    const group = ignoredGroups.find(([start]) => start.test(key))?.[1]
    const why = (Object.hasOwn(ignored, key) ? ignored[key] : undefined) ?? group
    const isSame = why?.same !== undefined && cfg.text(key)?.toLowerCase() === why.same
    if (key === 'standaloneEnabled' || isSame) return []
    return [
      `${cfg.placeOf(key)}: ${key} is ignored: ${why?.reason ?? 'a peer has no such setting'}`,
    ]
  })
}
