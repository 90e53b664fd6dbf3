/**
 * Recognizes files and folders that a system keeps in the directories of its users, such as `lost+found`
 * in each new ext4 volume. A data directory may contain them: they are neither read nor changed.
 */

/** In lower case, because some file systems are case-insensitive. */
const systemNames = [
  // Linux: files recovered by fsck, and disk quotas.
  'lost+found',
  'aquota.user',
  'aquota.group',
  'quota.user',
  'quota.group',
  // Windows.
  'system volume information',
  '$recycle.bin',
  'desktop.ini',
  'thumbs.db',
  // Network storage: snapshots, deleted files, indexes.
  '~snapshot',
  '#snapshot',
  '#recycle',
  '@eadir',
]

/**
 * True if the system, and not another program, may have created this name in a directory. All hidden names
 * count, for example `.snapshot`, `.nfs0001` and `.DS_Store`, and also `.gitkeep`. Conclave uses no hidden
 * names, so it cannot take such a file for its own.
 */
export function isSystemFile(name: string): boolean {
  return name.startsWith('.') || systemNames.includes(name.toLowerCase())
}
