package import JSONValues
package import Messages

private func time(_ milliseconds: Int64) -> JSON { milliseconds < 0 ? .null : .int(milliseconds) }

extension DescribeNodesResponse.DescribedNode {
    package var json: JSON {
        [
            "id": .of(nodeId), "state": .string(state), "since": time(sinceMs), "until": time(untilMs),
            "rack": .of(rack), "running": .bool(isRunning), "broker": .bool(isBroker),
            "voter": .bool(isVoter),
            "mayVote": .bool(mayVote),
        ]
    }
}

extension DescribeNodesResponse.DescribedAction {
    package var json: JSON {
        [
            "time": time(timeMs), "action": .string(code), "node": nodeId < 0 ? .null : .of(nodeId),
            "partitions": partitions == 0 ? .null : .of(partitions), "reason": .string(reason),
        ]
    }
}

extension DescribeNodesResponse {
    package var planJSON: JSON {
        let listed: [JSON] = moves.map {
            [
                "topic": .string($0.topic), "partition": .of($0.partition), "from": .of($0.oldReplicas),
                "to": .of($0.newReplicas), "bytes": .int($0.bytes), "task": .string($0.task),
                "reason": .string($0.reason), "started": .bool($0.hasStarted),
            ]
        }
        return [
            "mode": .string(mode), "pausedBecause": .of(pauseReason), "partitions": .of(totalMoves),
            "bytes": .int(totalBytes), "moves": .array(listed),
            "obstacles": .array(obstacles.map(JSON.string)),
        ]
    }
}
