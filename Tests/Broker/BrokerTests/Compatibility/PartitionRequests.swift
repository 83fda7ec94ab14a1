import Messages

func makeListOffsets(_ name: String, _ indexes: [Int32] = [0], at timestamp: Int64 = -1) -> ListOffsetsRequest
{
    var request = ListOffsetsRequest()
    (request.replicaId, request.topics) = (-1, [.init()])
    request.topics[0].name = name
    request.topics[0].partitions = indexes.map { index in
        var partition = ListOffsetsRequest.ListOffsetsPartition()
        (partition.partitionIndex, partition.timestamp) = (index, timestamp)
        return partition
    }
    return request
}

func makeDeleteRecords(_ name: String, _ index: Int32 = 0, before offset: Int64) -> DeleteRecordsRequest {
    var partition = DeleteRecordsRequest.DeleteRecordsPartition()
    (partition.partitionIndex, partition.offset) = (index, offset)
    var request = DeleteRecordsRequest()
    request.topics = [.init()]
    (request.topics[0].name, request.topics[0].partitions) = (name, [partition])
    return request
}
