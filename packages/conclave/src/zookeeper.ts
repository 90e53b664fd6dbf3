/**
 * Reads the `server.<id>=…` lines of ZooKeeper's configuration files, and lists the four-letter words. For tools.
 *
 * @module conclave/zookeeper
 */
export { fourLetterWords, parseServer, parseServerLine, type ServerLine } from '@conclave/zookeeper'
