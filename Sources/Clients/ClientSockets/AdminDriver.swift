package import Admin
package import Vocabulary

package typealias AdminDriver = SocketDriver<AdminClient>

extension SocketDriver: AdminTransport where Machine == AdminClient {
    package var currentTime: Instant { now() }
}
