/** Notices the data of Apache ZooKeeper beside a peer, which would give that server's clients an empty tree. */
import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { Configuration } from './configuration/configuration.ts'
import { UsageError } from './configuration/usage.ts'

/**
 * Throws a `UsageError` if the folders of a `zoo.cfg` have data of ZooKeeper, and the peer has none yet. Returns a
 * warning if it has some.
 */
export async function checkZooKeeperData({
  zooKeeperDirs = [],
  options: { dir },
}: Configuration): Promise<string | undefined> {
  for (const folder of zooKeeperDirs.map((one) => join(one, 'version-2'))) {
    const names = await readdir(folder).catch(() => [])
    if (!names.some((name) => /^(log|snapshot)\./.test(name))) continue
    const fact = `${folder} has data of Apache ZooKeeper, which a peer does not read`
    if (existsSync(join(dir, 'conclave.json'))) {
      return `${fact}; move it away once it is imported, or pass --ignore-zookeeper-data`
    }
    throw new UsageError(
      `${fact}, so clients would find an empty tree. Stop ZooKeeper, run conclave import, and give its file to conclave restore. To begin without that data, pass --ignore-zookeeper-data`,
    )
  }
  return undefined
}
