import CExpat

/// An XML element without its attributes, parsed by Expat.
struct XMLTree {
    let name: String
    private var content: [UInt8] = []
    private var children: [XMLTree] = []

    private struct Builder {
        let parser: XML_Parser
        var open: [XMLTree] = [XMLTree(name: "")]

        static func at(_ context: UnsafeMutableRawPointer?) -> UnsafeMutablePointer<Builder> {
            context!.assumingMemoryBound(to: Builder.self)
        }
    }

    private static let depthMax: Int = 16

    var text: String { String(decoding: content, as: UTF8.self) }

    subscript(name: String) -> XMLTree? { children.first { $0.name == name } }

    func all(_ name: String) -> [XMLTree] { children.filter { $0.name == name } }

    /// Nil if the document is malformed or incomplete, or has a DTD.
    static func parse(_ bytes: [UInt8]) -> XMLTree? {
        guard !bytes.isEmpty, let parser = XML_ParserCreate(nil) else { return nil }
        defer { XML_ParserFree(parser) }
        XML_SetStartDoctypeDeclHandler(parser) { context, _, _, _, _ in
            XML_StopParser(Builder.at(context).pointee.parser, 0)
        }
        XML_SetStartElementHandler(parser) { context, name, _ in
            let builder = Builder.at(context)
            builder.pointee.open.append(XMLTree(name: String(cString: name!)))
            if builder.pointee.open.count > XMLTree.depthMax { XML_StopParser(builder.pointee.parser, 0) }
        }
        XML_SetEndElementHandler(parser) { context, _ in
            let builder = Builder.at(context)
            let element = builder.pointee.open.removeLast()
            builder.pointee.open[builder.pointee.open.count - 1].children.append(element)
        }
        XML_SetCharacterDataHandler(parser) { context, text, count in
            let builder = Builder.at(context)
            builder.pointee.open[builder.pointee.open.count - 1].content += UnsafeRawBufferPointer(
                start: text, count: Int(count))
        }
        // Servers send white space to keep a slow request alive.
        let document = bytes.drop { $0 <= 0x20 }.map { CChar(truncatingIfNeeded: $0) }
        var builder = Builder(parser: parser)
        let status = withUnsafeMutablePointer(to: &builder) { context in
            XML_SetUserData(parser, context)
            return XML_Parse(parser, document, Int32(clamping: document.count), 1)
        }
        return status == XML_STATUS_OK ? builder.open[0].children.first : nil
    }
}
