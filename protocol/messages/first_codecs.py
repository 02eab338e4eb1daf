"""The codecs that every start needs. Written by barnabas.protocol.precompile: do not edit."""

# mypy: ignore-errors

FIRST_CODECS = {}
"""By title: the code, and the names of the structs that it makes; the message itself has none."""


def run(buf, p, end):
    m = new(C5)
    m.broker_id, m.broker_epoch, t1 = unpack_from_i_q_B(buf, p)
    p += 13
    if t1:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode AllocateProducerIdsRequest v0'] = run.__code__, {'C5': ''}

def run(m, out, parts):
    out += pack_i_q_x(m.broker_id, m.broker_epoch)
    if out:
        parts.append(out)


FIRST_CODECS['encode AllocateProducerIdsRequest v0'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.throttle_time_ms, m.error_code, m.producer_id_start, m.producer_id_len, t1 = unpack_from_i_h_q_i_B(buf, p)
    p += 19
    if t1:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode AllocateProducerIdsResponse v0'] = run.__code__, {'C5': ''}

def run(m, out, parts):
    out += pack_i_h_q_i_x(m.throttle_time_ms, m.error_code, m.producer_id_start, m.producer_id_len)
    if out:
        parts.append(out)


FIRST_CODECS['encode AllocateProducerIdsResponse v0'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.cluster_id = None
    m.node_id = -1
    n1 = buf[p]
    p += 1
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        q = p + n1 - 1
        if n1 > 32768:
            raise Invalid(f'string of {q - p} bytes')
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.client_software_name = str(buf[p:q], 'utf-8')
        p = q
    n2 = buf[p]
    p += 1
    if n2 > 127:
        n2, p = uvarint(buf, p - 1)
    if n2 <= 0:
        raise Invalid(f'length {n2 - 1} of a field that is never null')
    else:
        q = p + n2 - 1
        if n2 > 32768:
            raise Invalid(f'string of {q - p} bytes')
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.client_software_version = str(buf[p:q], 'utf-8')
        p = q
    t3 = buf[p]
    p += 1
    if t3:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode ApiVersionsRequest v3'] = run.__code__, {'C5': ''}

def run(m, out, parts):
    b1 = m.client_software_name
    b1 = b1.encode()
    n2 = len(b1)
    if n2 > 32767:
        raise ValueError(f'string of {n2} bytes')
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    out += b1
    b3 = m.client_software_version
    b3 = b3.encode()
    n4 = len(b3)
    if n4 > 32767:
        raise ValueError(f'string of {n4} bytes')
    if n4 < 127:
        out.append(n4 + 1)
    else:
        out += uvarint(n4 + 1)
    out += b3
    out += pack_x()
    if out:
        parts.append(out)


FIRST_CODECS['encode ApiVersionsRequest v3'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.supported_features = []
    m.finalized_features_epoch = -1
    m.finalized_features = []
    m.zk_migration_ready = False
    m.error_code, n1 = unpack_from_h_B(buf, p)
    p += 3
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        n1 -= 1
        if n1 * 7 > end - p:
            raise Invalid(f'{n1} elements announced, {end - p} bytes left')
        m.api_keys = a2 = []
        for i3 in range(n1):
            e4 = s5 = new(C7)
            s5.api_key, s5.min_version, s5.max_version, t6 = unpack_from_h_h_h_B(buf, p)
            p += 7
            if t6:
                p = skip_tags(buf, p - 1, end)
            a2.append(e4)
    m.throttle_time_ms, t7 = unpack_from_i_B(buf, p)
    p += 5
    if t7:
        t7, p = uvarint(buf, p - 1)
        if t7 < 0:
            raise Invalid(f'{t7} tagged fields')
        for _ in range(t7):
            k8, p = uvarint(buf, p)
            z9, p = uvarint(buf, p)
            q10 = p + z9
            if z9 < 0 or q10 > end:
                raise Invalid(f'tagged field of {z9} bytes with {end - p} left')
            if k8 == 0:
                n11 = buf[p]
                p += 1
                if n11 > 127:
                    n11, p = uvarint(buf, p - 1)
                if n11 <= 0:
                    raise Invalid(f'length {n11 - 1} of a field that is never null')
                else:
                    n11 -= 1
                    if n11 * 6 > end - p:
                        raise Invalid(f'{n11} elements announced, {end - p} bytes left')
                    m.supported_features = a12 = []
                    for i13 in range(n11):
                        e14 = s15 = new(C11)
                        n16 = buf[p]
                        p += 1
                        if n16 > 127:
                            n16, p = uvarint(buf, p - 1)
                        if n16 <= 0:
                            raise Invalid(f'length {n16 - 1} of a field that is never null')
                        else:
                            q = p + n16 - 1
                            if n16 > 32768:
                                raise Invalid(f'string of {q - p} bytes')
                            if q > end:
                                raise Invalid(f'{q - p} bytes announced, {end - p} left')
                            s15.name = str(buf[p:q], 'utf-8')
                            p = q
                        s15.min_version, s15.max_version, t17 = unpack_from_h_h_B(buf, p)
                        p += 5
                        if t17:
                            p = skip_tags(buf, p - 1, end)
                        a12.append(e14)
            elif k8 == 1:
                m.finalized_features_epoch, = unpack_from_q(buf, p)
                p += 8
            elif k8 == 2:
                n18 = buf[p]
                p += 1
                if n18 > 127:
                    n18, p = uvarint(buf, p - 1)
                if n18 <= 0:
                    raise Invalid(f'length {n18 - 1} of a field that is never null')
                else:
                    n18 -= 1
                    if n18 * 6 > end - p:
                        raise Invalid(f'{n18} elements announced, {end - p} bytes left')
                    m.finalized_features = a19 = []
                    for i20 in range(n18):
                        e21 = s22 = new(C14)
                        n23 = buf[p]
                        p += 1
                        if n23 > 127:
                            n23, p = uvarint(buf, p - 1)
                        if n23 <= 0:
                            raise Invalid(f'length {n23 - 1} of a field that is never null')
                        else:
                            q = p + n23 - 1
                            if n23 > 32768:
                                raise Invalid(f'string of {q - p} bytes')
                            if q > end:
                                raise Invalid(f'{q - p} bytes announced, {end - p} left')
                            s22.name = str(buf[p:q], 'utf-8')
                            p = q
                        s22.max_version_level, s22.min_version_level, t24 = unpack_from_h_h_B(buf, p)
                        p += 5
                        if t24:
                            p = skip_tags(buf, p - 1, end)
                        a19.append(e21)
            elif k8 == 3:
                m.zk_migration_ready, = unpack_from_t(buf, p)
                p += 1
            else:
                p = q10
            if p != q10:
                raise Invalid(f'tagged field {k8} ends at {p}, not at {q10}')
    return m, p


FIRST_CODECS['decode ApiVersionsResponse v3'] = run.__code__, {'C5': '', 'C7': 'ApiVersion', 'C11': 'SupportedFeatureKey', 'C14': 'FinalizedFeatureKey'}

def run(m, out, parts):
    a1 = m.api_keys
    n2 = len(a1)
    out += pack_h(m.error_code)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    for e3 in a1:
        s4 = e3
        out += pack_h_h_h_x(s4.api_key, s4.min_version, s4.max_version)
    out += pack_i(m.throttle_time_ms)
    t5 = (m.supported_features is None or len(m.supported_features) != 0)
    t6 = m.finalized_features_epoch != -1
    t7 = (m.finalized_features is None or len(m.finalized_features) != 0)
    t8 = m.zk_migration_ready != False
    if t5 or t6 or t7 or t8:
        out += uvarint(t5 + t6 + t7 + t8)
        if t5:
            o9 = bytearray()
            a10 = m.supported_features
            n11 = len(a10)
            if n11 < 127:
                o9.append(n11 + 1)
            else:
                o9 += uvarint(n11 + 1)
            for e12 in a10:
                s13 = e12
                b14 = s13.name
                b14 = b14.encode()
                n15 = len(b14)
                if n15 > 32767:
                    raise ValueError(f'string of {n15} bytes')
                if n15 < 127:
                    o9.append(n15 + 1)
                else:
                    o9 += uvarint(n15 + 1)
                o9 += b14
                o9 += pack_h_h_x(s13.min_version, s13.max_version)
            out += uvarint(0)
            out += uvarint(len(o9))
            out += o9
        if t6:
            o16 = bytearray()
            o16 += pack_q(m.finalized_features_epoch)
            out += uvarint(1)
            out += uvarint(len(o16))
            out += o16
        if t7:
            o17 = bytearray()
            a18 = m.finalized_features
            n19 = len(a18)
            if n19 < 127:
                o17.append(n19 + 1)
            else:
                o17 += uvarint(n19 + 1)
            for e20 in a18:
                s21 = e20
                b22 = s21.name
                b22 = b22.encode()
                n23 = len(b22)
                if n23 > 32767:
                    raise ValueError(f'string of {n23} bytes')
                if n23 < 127:
                    o17.append(n23 + 1)
                else:
                    o17 += uvarint(n23 + 1)
                o17 += b22
                o17 += pack_h_h_x(s21.max_version_level, s21.min_version_level)
            out += uvarint(2)
            out += uvarint(len(o17))
            out += o17
        if t8:
            o24 = bytearray()
            o24 += pack_t(m.zk_migration_ready)
            out += uvarint(3)
            out += uvarint(len(o24))
            out += o24
    else:
        out.append(0)
    if out:
        parts.append(out)


FIRST_CODECS['encode ApiVersionsResponse v3'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    n1 = buf[p]
    p += 1
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        q = p + n1 - 1
        if n1 > 32768:
            raise Invalid(f'string of {q - p} bytes')
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.client_software_name = str(buf[p:q], 'utf-8')
        p = q
    n2 = buf[p]
    p += 1
    if n2 > 127:
        n2, p = uvarint(buf, p - 1)
    if n2 <= 0:
        raise Invalid(f'length {n2 - 1} of a field that is never null')
    else:
        q = p + n2 - 1
        if n2 > 32768:
            raise Invalid(f'string of {q - p} bytes')
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.client_software_version = str(buf[p:q], 'utf-8')
        p = q
    n3 = buf[p]
    p += 1
    if n3 > 127:
        n3, p = uvarint(buf, p - 1)
    if n3 <= 0:
        m.cluster_id = None
    else:
        q = p + n3 - 1
        if n3 > 32768:
            raise Invalid(f'string of {q - p} bytes')
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.cluster_id = str(buf[p:q], 'utf-8')
        p = q
    m.node_id, t4 = unpack_from_i_B(buf, p)
    p += 5
    if t4:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode ApiVersionsRequest v5'] = run.__code__, {'C5': ''}

def run(m, out, parts):
    b1 = m.client_software_name
    b1 = b1.encode()
    n2 = len(b1)
    if n2 > 32767:
        raise ValueError(f'string of {n2} bytes')
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    out += b1
    b3 = m.client_software_version
    b3 = b3.encode()
    n4 = len(b3)
    if n4 > 32767:
        raise ValueError(f'string of {n4} bytes')
    if n4 < 127:
        out.append(n4 + 1)
    else:
        out += uvarint(n4 + 1)
    out += b3
    b5 = m.cluster_id
    if b5 is None:
        n6 = -1
        b5 = b''
    else:
        b5 = b5.encode()
        n6 = len(b5)
    if n6 > 32767:
        raise ValueError(f'string of {n6} bytes')
    if n6 < 127:
        out.append(n6 + 1)
    else:
        out += uvarint(n6 + 1)
    out += b5
    out += pack_i_x(m.node_id)
    if out:
        parts.append(out)


FIRST_CODECS['encode ApiVersionsRequest v5'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.supported_features = []
    m.finalized_features_epoch = -1
    m.finalized_features = []
    m.zk_migration_ready = False
    m.error_code, n1 = unpack_from_h_B(buf, p)
    p += 3
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        n1 -= 1
        if n1 * 7 > end - p:
            raise Invalid(f'{n1} elements announced, {end - p} bytes left')
        m.api_keys = a2 = []
        for i3 in range(n1):
            e4 = s5 = new(C7)
            s5.api_key, s5.min_version, s5.max_version, t6 = unpack_from_h_h_h_B(buf, p)
            p += 7
            if t6:
                p = skip_tags(buf, p - 1, end)
            a2.append(e4)
    m.throttle_time_ms, t7 = unpack_from_i_B(buf, p)
    p += 5
    if t7:
        t7, p = uvarint(buf, p - 1)
        if t7 < 0:
            raise Invalid(f'{t7} tagged fields')
        for _ in range(t7):
            k8, p = uvarint(buf, p)
            z9, p = uvarint(buf, p)
            q10 = p + z9
            if z9 < 0 or q10 > end:
                raise Invalid(f'tagged field of {z9} bytes with {end - p} left')
            if k8 == 0:
                n11 = buf[p]
                p += 1
                if n11 > 127:
                    n11, p = uvarint(buf, p - 1)
                if n11 <= 0:
                    raise Invalid(f'length {n11 - 1} of a field that is never null')
                else:
                    n11 -= 1
                    if n11 * 6 > end - p:
                        raise Invalid(f'{n11} elements announced, {end - p} bytes left')
                    m.supported_features = a12 = []
                    for i13 in range(n11):
                        e14 = s15 = new(C11)
                        n16 = buf[p]
                        p += 1
                        if n16 > 127:
                            n16, p = uvarint(buf, p - 1)
                        if n16 <= 0:
                            raise Invalid(f'length {n16 - 1} of a field that is never null')
                        else:
                            q = p + n16 - 1
                            if n16 > 32768:
                                raise Invalid(f'string of {q - p} bytes')
                            if q > end:
                                raise Invalid(f'{q - p} bytes announced, {end - p} left')
                            s15.name = str(buf[p:q], 'utf-8')
                            p = q
                        s15.min_version, s15.max_version, t17 = unpack_from_h_h_B(buf, p)
                        p += 5
                        if t17:
                            p = skip_tags(buf, p - 1, end)
                        a12.append(e14)
            elif k8 == 1:
                m.finalized_features_epoch, = unpack_from_q(buf, p)
                p += 8
            elif k8 == 2:
                n18 = buf[p]
                p += 1
                if n18 > 127:
                    n18, p = uvarint(buf, p - 1)
                if n18 <= 0:
                    raise Invalid(f'length {n18 - 1} of a field that is never null')
                else:
                    n18 -= 1
                    if n18 * 6 > end - p:
                        raise Invalid(f'{n18} elements announced, {end - p} bytes left')
                    m.finalized_features = a19 = []
                    for i20 in range(n18):
                        e21 = s22 = new(C14)
                        n23 = buf[p]
                        p += 1
                        if n23 > 127:
                            n23, p = uvarint(buf, p - 1)
                        if n23 <= 0:
                            raise Invalid(f'length {n23 - 1} of a field that is never null')
                        else:
                            q = p + n23 - 1
                            if n23 > 32768:
                                raise Invalid(f'string of {q - p} bytes')
                            if q > end:
                                raise Invalid(f'{q - p} bytes announced, {end - p} left')
                            s22.name = str(buf[p:q], 'utf-8')
                            p = q
                        s22.max_version_level, s22.min_version_level, t24 = unpack_from_h_h_B(buf, p)
                        p += 5
                        if t24:
                            p = skip_tags(buf, p - 1, end)
                        a19.append(e21)
            elif k8 == 3:
                m.zk_migration_ready, = unpack_from_t(buf, p)
                p += 1
            else:
                p = q10
            if p != q10:
                raise Invalid(f'tagged field {k8} ends at {p}, not at {q10}')
    return m, p


FIRST_CODECS['decode ApiVersionsResponse v5'] = run.__code__, {'C5': '', 'C7': 'ApiVersion', 'C11': 'SupportedFeatureKey', 'C14': 'FinalizedFeatureKey'}

def run(m, out, parts):
    a1 = m.api_keys
    n2 = len(a1)
    out += pack_h(m.error_code)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    for e3 in a1:
        s4 = e3
        out += pack_h_h_h_x(s4.api_key, s4.min_version, s4.max_version)
    out += pack_i(m.throttle_time_ms)
    t5 = (m.supported_features is None or len(m.supported_features) != 0)
    t6 = m.finalized_features_epoch != -1
    t7 = (m.finalized_features is None or len(m.finalized_features) != 0)
    t8 = m.zk_migration_ready != False
    if t5 or t6 or t7 or t8:
        out += uvarint(t5 + t6 + t7 + t8)
        if t5:
            o9 = bytearray()
            a10 = m.supported_features
            n11 = len(a10)
            if n11 < 127:
                o9.append(n11 + 1)
            else:
                o9 += uvarint(n11 + 1)
            for e12 in a10:
                s13 = e12
                b14 = s13.name
                b14 = b14.encode()
                n15 = len(b14)
                if n15 > 32767:
                    raise ValueError(f'string of {n15} bytes')
                if n15 < 127:
                    o9.append(n15 + 1)
                else:
                    o9 += uvarint(n15 + 1)
                o9 += b14
                o9 += pack_h_h_x(s13.min_version, s13.max_version)
            out += uvarint(0)
            out += uvarint(len(o9))
            out += o9
        if t6:
            o16 = bytearray()
            o16 += pack_q(m.finalized_features_epoch)
            out += uvarint(1)
            out += uvarint(len(o16))
            out += o16
        if t7:
            o17 = bytearray()
            a18 = m.finalized_features
            n19 = len(a18)
            if n19 < 127:
                o17.append(n19 + 1)
            else:
                o17 += uvarint(n19 + 1)
            for e20 in a18:
                s21 = e20
                b22 = s21.name
                b22 = b22.encode()
                n23 = len(b22)
                if n23 > 32767:
                    raise ValueError(f'string of {n23} bytes')
                if n23 < 127:
                    o17.append(n23 + 1)
                else:
                    o17 += uvarint(n23 + 1)
                o17 += b22
                o17 += pack_h_h_x(s21.max_version_level, s21.min_version_level)
            out += uvarint(2)
            out += uvarint(len(o17))
            out += o17
        if t8:
            o24 = bytearray()
            o24 += pack_t(m.zk_migration_ready)
            out += uvarint(3)
            out += uvarint(len(o24))
            out += o24
    else:
        out.append(0)
    if out:
        parts.append(out)


FIRST_CODECS['encode ApiVersionsResponse v5'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    n1 = buf[p]
    p += 1
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        m.cluster_id = None
    else:
        q = p + n1 - 1
        if n1 > 32768:
            raise Invalid(f'string of {q - p} bytes')
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.cluster_id = str(buf[p:q], 'utf-8')
        p = q
    m.voter_id, n2 = unpack_from_i_B(buf, p)
    p += 5
    if n2 > 127:
        n2, p = uvarint(buf, p - 1)
    if n2 <= 0:
        raise Invalid(f'length {n2 - 1} of a field that is never null')
    else:
        n2 -= 1
        if n2 * 3 > end - p:
            raise Invalid(f'{n2} elements announced, {end - p} bytes left')
        m.topics = a3 = []
        for i4 in range(n2):
            e5 = s6 = new(C8)
            n7 = buf[p]
            p += 1
            if n7 > 127:
                n7, p = uvarint(buf, p - 1)
            if n7 <= 0:
                raise Invalid(f'length {n7 - 1} of a field that is never null')
            else:
                q = p + n7 - 1
                if n7 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s6.topic_name = str(buf[p:q], 'utf-8')
                p = q
            n8 = buf[p]
            p += 1
            if n8 > 127:
                n8, p = uvarint(buf, p - 1)
            if n8 <= 0:
                raise Invalid(f'length {n8 - 1} of a field that is never null')
            else:
                n8 -= 1
                if n8 * 29 > end - p:
                    raise Invalid(f'{n8} elements announced, {end - p} bytes left')
                s6.partitions = a9 = []
                for i10 in range(n8):
                    e11 = s12 = new(C9)
                    s12.partition_index, s12.voter_directory_id, s12.leader_id, s12.leader_epoch, t13 = unpack_from_i_16s_i_i_B(buf, p)
                    p += 29
                    if t13:
                        p = skip_tags(buf, p - 1, end)
                    a9.append(e11)
            t14 = buf[p]
            p += 1
            if t14:
                p = skip_tags(buf, p - 1, end)
            a3.append(e5)
    n15 = buf[p]
    p += 1
    if n15 > 127:
        n15, p = uvarint(buf, p - 1)
    if n15 <= 0:
        raise Invalid(f'length {n15 - 1} of a field that is never null')
    else:
        n15 -= 1
        if n15 * 5 > end - p:
            raise Invalid(f'{n15} elements announced, {end - p} bytes left')
        m.leader_endpoints = a16 = []
        for i17 in range(n15):
            e18 = s19 = new(C11)
            n20 = buf[p]
            p += 1
            if n20 > 127:
                n20, p = uvarint(buf, p - 1)
            if n20 <= 0:
                raise Invalid(f'length {n20 - 1} of a field that is never null')
            else:
                q = p + n20 - 1
                if n20 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s19.name = str(buf[p:q], 'utf-8')
                p = q
            n21 = buf[p]
            p += 1
            if n21 > 127:
                n21, p = uvarint(buf, p - 1)
            if n21 <= 0:
                raise Invalid(f'length {n21 - 1} of a field that is never null')
            else:
                q = p + n21 - 1
                if n21 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s19.host = str(buf[p:q], 'utf-8')
                p = q
            s19.port, t22 = unpack_from_H_B(buf, p)
            p += 3
            if t22:
                p = skip_tags(buf, p - 1, end)
            a16.append(e18)
    t23 = buf[p]
    p += 1
    if t23:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode BeginQuorumEpochRequest v1'] = run.__code__, {'C5': '', 'C8': 'TopicData', 'C9': 'PartitionData', 'C11': 'LeaderEndpoint'}

def run(m, out, parts):
    b1 = m.cluster_id
    if b1 is None:
        n2 = -1
        b1 = b''
    else:
        b1 = b1.encode()
        n2 = len(b1)
    if n2 > 32767:
        raise ValueError(f'string of {n2} bytes')
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    out += b1
    a3 = m.topics
    n4 = len(a3)
    out += pack_i(m.voter_id)
    if n4 < 127:
        out.append(n4 + 1)
    else:
        out += uvarint(n4 + 1)
    for e5 in a3:
        s6 = e5
        b7 = s6.topic_name
        b7 = b7.encode()
        n8 = len(b7)
        if n8 > 32767:
            raise ValueError(f'string of {n8} bytes')
        if n8 < 127:
            out.append(n8 + 1)
        else:
            out += uvarint(n8 + 1)
        out += b7
        a9 = s6.partitions
        n10 = len(a9)
        if n10 < 127:
            out.append(n10 + 1)
        else:
            out += uvarint(n10 + 1)
        for e11 in a9:
            s12 = e11
            u13 = s12.voter_directory_id
            if len(u13) != 16:
                raise ValueError(f'uuid of {len(u13)} bytes')
            out += pack_i_16s_i_i_x(s12.partition_index, u13, s12.leader_id, s12.leader_epoch)
        out += pack_x()
    a14 = m.leader_endpoints
    n15 = len(a14)
    if n15 < 127:
        out.append(n15 + 1)
    else:
        out += uvarint(n15 + 1)
    for e16 in a14:
        s17 = e16
        b18 = s17.name
        b18 = b18.encode()
        n19 = len(b18)
        if n19 > 32767:
            raise ValueError(f'string of {n19} bytes')
        if n19 < 127:
            out.append(n19 + 1)
        else:
            out += uvarint(n19 + 1)
        out += b18
        b20 = s17.host
        b20 = b20.encode()
        n21 = len(b20)
        if n21 > 32767:
            raise ValueError(f'string of {n21} bytes')
        if n21 < 127:
            out.append(n21 + 1)
        else:
            out += uvarint(n21 + 1)
        out += b20
        out += pack_H_x(s17.port)
    out += pack_x()
    if out:
        parts.append(out)


FIRST_CODECS['encode BeginQuorumEpochRequest v1'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.node_endpoints = []
    m.error_code, n1 = unpack_from_h_B(buf, p)
    p += 3
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        n1 -= 1
        if n1 * 3 > end - p:
            raise Invalid(f'{n1} elements announced, {end - p} bytes left')
        m.topics = a2 = []
        for i3 in range(n1):
            e4 = s5 = new(C7)
            n6 = buf[p]
            p += 1
            if n6 > 127:
                n6, p = uvarint(buf, p - 1)
            if n6 <= 0:
                raise Invalid(f'length {n6 - 1} of a field that is never null')
            else:
                q = p + n6 - 1
                if n6 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s5.topic_name = str(buf[p:q], 'utf-8')
                p = q
            n7 = buf[p]
            p += 1
            if n7 > 127:
                n7, p = uvarint(buf, p - 1)
            if n7 <= 0:
                raise Invalid(f'length {n7 - 1} of a field that is never null')
            else:
                n7 -= 1
                if n7 * 15 > end - p:
                    raise Invalid(f'{n7} elements announced, {end - p} bytes left')
                s5.partitions = a8 = []
                for i9 in range(n7):
                    e10 = s11 = new(C9)
                    s11.partition_index, s11.error_code, s11.leader_id, s11.leader_epoch, t12 = unpack_from_i_h_i_i_B(buf, p)
                    p += 15
                    if t12:
                        p = skip_tags(buf, p - 1, end)
                    a8.append(e10)
            t13 = buf[p]
            p += 1
            if t13:
                p = skip_tags(buf, p - 1, end)
            a2.append(e4)
    t14 = buf[p]
    p += 1
    if t14:
        t14, p = uvarint(buf, p - 1)
        if t14 < 0:
            raise Invalid(f'{t14} tagged fields')
        for _ in range(t14):
            k15, p = uvarint(buf, p)
            z16, p = uvarint(buf, p)
            q17 = p + z16
            if z16 < 0 or q17 > end:
                raise Invalid(f'tagged field of {z16} bytes with {end - p} left')
            if k15 == 0:
                n18 = buf[p]
                p += 1
                if n18 > 127:
                    n18, p = uvarint(buf, p - 1)
                if n18 <= 0:
                    raise Invalid(f'length {n18 - 1} of a field that is never null')
                else:
                    n18 -= 1
                    if n18 * 8 > end - p:
                        raise Invalid(f'{n18} elements announced, {end - p} bytes left')
                    m.node_endpoints = a19 = []
                    for i20 in range(n18):
                        e21 = s22 = new(C11)
                        s22.node_id, n23 = unpack_from_i_B(buf, p)
                        p += 5
                        if n23 > 127:
                            n23, p = uvarint(buf, p - 1)
                        if n23 <= 0:
                            raise Invalid(f'length {n23 - 1} of a field that is never null')
                        else:
                            q = p + n23 - 1
                            if n23 > 32768:
                                raise Invalid(f'string of {q - p} bytes')
                            if q > end:
                                raise Invalid(f'{q - p} bytes announced, {end - p} left')
                            s22.host = str(buf[p:q], 'utf-8')
                            p = q
                        s22.port, t24 = unpack_from_H_B(buf, p)
                        p += 3
                        if t24:
                            p = skip_tags(buf, p - 1, end)
                        a19.append(e21)
            else:
                p = q17
            if p != q17:
                raise Invalid(f'tagged field {k15} ends at {p}, not at {q17}')
    return m, p


FIRST_CODECS['decode BeginQuorumEpochResponse v1'] = run.__code__, {'C5': '', 'C7': 'TopicData', 'C9': 'PartitionData', 'C11': 'NodeEndpoint'}

def run(m, out, parts):
    a1 = m.topics
    n2 = len(a1)
    out += pack_h(m.error_code)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    for e3 in a1:
        s4 = e3
        b5 = s4.topic_name
        b5 = b5.encode()
        n6 = len(b5)
        if n6 > 32767:
            raise ValueError(f'string of {n6} bytes')
        if n6 < 127:
            out.append(n6 + 1)
        else:
            out += uvarint(n6 + 1)
        out += b5
        a7 = s4.partitions
        n8 = len(a7)
        if n8 < 127:
            out.append(n8 + 1)
        else:
            out += uvarint(n8 + 1)
        for e9 in a7:
            s10 = e9
            out += pack_i_h_i_i_x(s10.partition_index, s10.error_code, s10.leader_id, s10.leader_epoch)
        out += pack_x()
    t11 = (m.node_endpoints is None or len(m.node_endpoints) != 0)
    if t11:
        out += uvarint(t11)
        if t11:
            o12 = bytearray()
            a13 = m.node_endpoints
            n14 = len(a13)
            if n14 < 127:
                o12.append(n14 + 1)
            else:
                o12 += uvarint(n14 + 1)
            for e15 in a13:
                s16 = e15
                b17 = s16.host
                b17 = b17.encode()
                n18 = len(b17)
                if n18 > 32767:
                    raise ValueError(f'string of {n18} bytes')
                o12 += pack_i(s16.node_id)
                if n18 < 127:
                    o12.append(n18 + 1)
                else:
                    o12 += uvarint(n18 + 1)
                o12 += b17
                o12 += pack_H_x(s16.port)
            out += uvarint(0)
            out += uvarint(len(o12))
            out += o12
    else:
        out.append(0)
    if out:
        parts.append(out)


FIRST_CODECS['encode BeginQuorumEpochResponse v1'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.offline_log_dirs = []
    m.cordoned_log_dirs = None
    m.load = None
    m.written = None
    m.rooms = []
    m.broker_id, m.broker_epoch, m.current_metadata_offset, m.want_fence, m.want_shut_down, t1 = unpack_from_i_q_q_t_t_B(buf, p)
    p += 23
    if t1:
        t1, p = uvarint(buf, p - 1)
        if t1 < 0:
            raise Invalid(f'{t1} tagged fields')
        for _ in range(t1):
            k2, p = uvarint(buf, p)
            z3, p = uvarint(buf, p)
            q4 = p + z3
            if z3 < 0 or q4 > end:
                raise Invalid(f'tagged field of {z3} bytes with {end - p} left')
            if k2 == 0:
                n5 = buf[p]
                p += 1
                if n5 > 127:
                    n5, p = uvarint(buf, p - 1)
                if n5 <= 0:
                    raise Invalid(f'length {n5 - 1} of a field that is never null')
                else:
                    n5 -= 1
                    if n5 * 16 > end - p:
                        raise Invalid(f'{n5} elements announced, {end - p} bytes left')
                    m.offline_log_dirs = a6 = []
                    for i7 in range(n5):
                        e8, = unpack_from_16s(buf, p)
                        p += 16
                        a6.append(e8)
            elif k2 == 1:
                n9 = buf[p]
                p += 1
                if n9 > 127:
                    n9, p = uvarint(buf, p - 1)
                if n9 <= 0:
                    m.cordoned_log_dirs = None
                else:
                    n9 -= 1
                    if n9 * 16 > end - p:
                        raise Invalid(f'{n9} elements announced, {end - p} bytes left')
                    m.cordoned_log_dirs = a10 = []
                    for i11 in range(n9):
                        e12, = unpack_from_16s(buf, p)
                        p += 16
                        a10.append(e12)
            elif k2 == 10000:
                f13, p = uvarint(buf, p)
                if f13 <= 0:
                    m.load = None
                else:
                    m.load = s14 = new(C9)
                    s14.start, s14.total, s14.capacity, n15 = unpack_from_i_i_q_B(buf, p)
                    p += 17
                    if n15 > 127:
                        n15, p = uvarint(buf, p - 1)
                    if n15 <= 0:
                        raise Invalid(f'length {n15 - 1} of a field that is never null')
                    else:
                        n15 -= 1
                        if n15 * 18 > end - p:
                            raise Invalid(f'{n15} elements announced, {end - p} bytes left')
                        s14.topics = a16 = []
                        for i17 in range(n15):
                            e18 = s19 = new(C11)
                            s19.topic_id, n20 = unpack_from_16s_B(buf, p)
                            p += 17
                            if n20 > 127:
                                n20, p = uvarint(buf, p - 1)
                            if n20 <= 0:
                                raise Invalid(f'length {n20 - 1} of a field that is never null')
                            else:
                                n20 -= 1
                                if n20 * 21 > end - p:
                                    raise Invalid(f'{n20} elements announced, {end - p} bytes left')
                                s19.partitions = a21 = []
                                for i22 in range(n20):
                                    e23 = s24 = new(C13)
                                    s24.partition_index, s24.size, s24.rate, t25 = unpack_from_i_q_q_B(buf, p)
                                    p += 21
                                    if t25:
                                        p = skip_tags(buf, p - 1, end)
                                    a21.append(e23)
                            t26 = buf[p]
                            p += 1
                            if t26:
                                p = skip_tags(buf, p - 1, end)
                            a16.append(e18)
                    t27 = buf[p]
                    p += 1
                    if t27:
                        p = skip_tags(buf, p - 1, end)
            elif k2 == 10001:
                n28 = buf[p]
                p += 1
                if n28 > 127:
                    n28, p = uvarint(buf, p - 1)
                if n28 <= 0:
                    m.written = None
                else:
                    n28 -= 1
                    if n28 * 21 > end - p:
                        raise Invalid(f'{n28} elements announced, {end - p} bytes left')
                    m.written = a29 = []
                    for i30 in range(n28):
                        e31 = s32 = new(C15)
                        s32.topic_id, s32.partition_index, t33 = unpack_from_16s_i_B(buf, p)
                        p += 21
                        if t33:
                            p = skip_tags(buf, p - 1, end)
                        a29.append(e31)
            elif k2 == 10002:
                n34 = buf[p]
                p += 1
                if n34 > 127:
                    n34, p = uvarint(buf, p - 1)
                if n34 <= 0:
                    raise Invalid(f'length {n34 - 1} of a field that is never null')
                else:
                    n34 -= 1
                    if n34 * 25 > end - p:
                        raise Invalid(f'{n34} elements announced, {end - p} bytes left')
                    m.rooms = a35 = []
                    for i36 in range(n34):
                        e37 = s38 = new(C17)
                        s38.directory_id, s38.size, t39 = unpack_from_16s_q_B(buf, p)
                        p += 25
                        if t39:
                            p = skip_tags(buf, p - 1, end)
                        a35.append(e37)
            else:
                p = q4
            if p != q4:
                raise Invalid(f'tagged field {k2} ends at {p}, not at {q4}')
    return m, p


FIRST_CODECS['decode Heartbeat v2'] = run.__code__, {'C5': '', 'C9': 'LoadPart', 'C11': 'TopicLoad', 'C13': 'PartitionLoad', 'C15': 'Written', 'C17': 'Room'}

def run(m, out, parts):
    out += pack_i_q_q_t_t(m.broker_id, m.broker_epoch, m.current_metadata_offset, m.want_fence, m.want_shut_down)
    t1 = (m.offline_log_dirs is None or len(m.offline_log_dirs) != 0)
    t2 = m.cordoned_log_dirs is not None
    t3 = m.load is not None
    t4 = m.written is not None
    t5 = (m.rooms is None or len(m.rooms) != 0)
    if t1 or t2 or t3 or t4 or t5:
        out += uvarint(t1 + t2 + t3 + t4 + t5)
        if t1:
            o6 = bytearray()
            a7 = m.offline_log_dirs
            n8 = len(a7)
            if n8 < 127:
                o6.append(n8 + 1)
            else:
                o6 += uvarint(n8 + 1)
            for e9 in a7:
                u10 = e9
                if len(u10) != 16:
                    raise ValueError(f'uuid of {len(u10)} bytes')
                o6 += pack_16s(u10)
            out += uvarint(0)
            out += uvarint(len(o6))
            out += o6
        if t2:
            o11 = bytearray()
            a12 = m.cordoned_log_dirs
            if a12 is None:
                n13 = -1
                a12 = ()
            else:
                n13 = len(a12)
            if n13 < 127:
                o11.append(n13 + 1)
            else:
                o11 += uvarint(n13 + 1)
            for e14 in a12:
                u15 = e14
                if len(u15) != 16:
                    raise ValueError(f'uuid of {len(u15)} bytes')
                o11 += pack_16s(u15)
            out += uvarint(1)
            out += uvarint(len(o11))
            out += o11
        if t3:
            o16 = bytearray()
            if m.load is None:
                o16.append(0)
            else:
                s17 = m.load
                a18 = s17.topics
                n19 = len(a18)
                o16 += pack_b_i_i_q(1, s17.start, s17.total, s17.capacity)
                if n19 < 127:
                    o16.append(n19 + 1)
                else:
                    o16 += uvarint(n19 + 1)
                for e20 in a18:
                    s21 = e20
                    u22 = s21.topic_id
                    if len(u22) != 16:
                        raise ValueError(f'uuid of {len(u22)} bytes')
                    a23 = s21.partitions
                    n24 = len(a23)
                    o16 += pack_16s(u22)
                    if n24 < 127:
                        o16.append(n24 + 1)
                    else:
                        o16 += uvarint(n24 + 1)
                    for e25 in a23:
                        s26 = e25
                        o16 += pack_i_q_q_x(s26.partition_index, s26.size, s26.rate)
                    o16 += pack_x()
                o16 += pack_x()
            out += uvarint(10000)
            out += uvarint(len(o16))
            out += o16
        if t4:
            o27 = bytearray()
            a28 = m.written
            if a28 is None:
                n29 = -1
                a28 = ()
            else:
                n29 = len(a28)
            if n29 < 127:
                o27.append(n29 + 1)
            else:
                o27 += uvarint(n29 + 1)
            for e30 in a28:
                s31 = e30
                u32 = s31.topic_id
                if len(u32) != 16:
                    raise ValueError(f'uuid of {len(u32)} bytes')
                o27 += pack_16s_i_x(u32, s31.partition_index)
            out += uvarint(10001)
            out += uvarint(len(o27))
            out += o27
        if t5:
            o33 = bytearray()
            a34 = m.rooms
            n35 = len(a34)
            if n35 < 127:
                o33.append(n35 + 1)
            else:
                o33 += uvarint(n35 + 1)
            for e36 in a34:
                s37 = e36
                u38 = s37.directory_id
                if len(u38) != 16:
                    raise ValueError(f'uuid of {len(u38)} bytes')
                o33 += pack_16s_q_x(u38, s37.size)
            out += uvarint(10002)
            out += uvarint(len(o33))
            out += o33
    else:
        out.append(0)
    if out:
        parts.append(out)


FIRST_CODECS['encode Heartbeat v2'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.load_from = -1
    m.throttle_time_ms, m.error_code, m.is_caught_up, m.is_fenced, m.should_shut_down, t1 = unpack_from_i_h_t_t_t_B(buf, p)
    p += 10
    if t1:
        t1, p = uvarint(buf, p - 1)
        if t1 < 0:
            raise Invalid(f'{t1} tagged fields')
        for _ in range(t1):
            k2, p = uvarint(buf, p)
            z3, p = uvarint(buf, p)
            q4 = p + z3
            if z3 < 0 or q4 > end:
                raise Invalid(f'tagged field of {z3} bytes with {end - p} left')
            if k2 == 10000:
                m.load_from, = unpack_from_i(buf, p)
                p += 4
            else:
                p = q4
            if p != q4:
                raise Invalid(f'tagged field {k2} ends at {p}, not at {q4}')
    return m, p


FIRST_CODECS['decode HeartbeatAnswer v2'] = run.__code__, {'C5': ''}

def run(m, out, parts):
    out += pack_i_h_t_t_t(m.throttle_time_ms, m.error_code, m.is_caught_up, m.is_fenced, m.should_shut_down)
    t1 = m.load_from != -1
    if t1:
        out += uvarint(t1)
        if t1:
            o2 = bytearray()
            o2 += pack_i(m.load_from)
            out += uvarint(10000)
            out += uvarint(len(o2))
            out += o2
    else:
        out.append(0)
    if out:
        parts.append(out)


FIRST_CODECS['encode HeartbeatAnswer v2'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.broker_id, n1 = unpack_from_i_B(buf, p)
    p += 5
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        q = p + n1 - 1
        if n1 > 32768:
            raise Invalid(f'string of {q - p} bytes')
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.cluster_id = str(buf[p:q], 'utf-8')
        p = q
    m.incarnation_id, n2 = unpack_from_16s_B(buf, p)
    p += 17
    if n2 > 127:
        n2, p = uvarint(buf, p - 1)
    if n2 <= 0:
        raise Invalid(f'length {n2 - 1} of a field that is never null')
    else:
        n2 -= 1
        if n2 * 7 > end - p:
            raise Invalid(f'{n2} elements announced, {end - p} bytes left')
        m.listeners = a3 = []
        for i4 in range(n2):
            e5 = s6 = new(C8)
            n7 = buf[p]
            p += 1
            if n7 > 127:
                n7, p = uvarint(buf, p - 1)
            if n7 <= 0:
                raise Invalid(f'length {n7 - 1} of a field that is never null')
            else:
                q = p + n7 - 1
                if n7 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s6.name = str(buf[p:q], 'utf-8')
                p = q
            n8 = buf[p]
            p += 1
            if n8 > 127:
                n8, p = uvarint(buf, p - 1)
            if n8 <= 0:
                raise Invalid(f'length {n8 - 1} of a field that is never null')
            else:
                q = p + n8 - 1
                if n8 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s6.host = str(buf[p:q], 'utf-8')
                p = q
            s6.port, s6.security_protocol, t9 = unpack_from_H_h_B(buf, p)
            p += 5
            if t9:
                p = skip_tags(buf, p - 1, end)
            a3.append(e5)
    n10 = buf[p]
    p += 1
    if n10 > 127:
        n10, p = uvarint(buf, p - 1)
    if n10 <= 0:
        raise Invalid(f'length {n10 - 1} of a field that is never null')
    else:
        n10 -= 1
        if n10 * 6 > end - p:
            raise Invalid(f'{n10} elements announced, {end - p} bytes left')
        m.features = a11 = []
        for i12 in range(n10):
            e13 = s14 = new(C11)
            n15 = buf[p]
            p += 1
            if n15 > 127:
                n15, p = uvarint(buf, p - 1)
            if n15 <= 0:
                raise Invalid(f'length {n15 - 1} of a field that is never null')
            else:
                q = p + n15 - 1
                if n15 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s14.name = str(buf[p:q], 'utf-8')
                p = q
            s14.min_supported_version, s14.max_supported_version, t16 = unpack_from_h_h_B(buf, p)
            p += 5
            if t16:
                p = skip_tags(buf, p - 1, end)
            a11.append(e13)
    n17 = buf[p]
    p += 1
    if n17 > 127:
        n17, p = uvarint(buf, p - 1)
    if n17 <= 0:
        m.rack = None
    else:
        q = p + n17 - 1
        if n17 > 32768:
            raise Invalid(f'string of {q - p} bytes')
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.rack = str(buf[p:q], 'utf-8')
        p = q
    m.is_migrating_zk_broker, n18 = unpack_from_t_B(buf, p)
    p += 2
    if n18 > 127:
        n18, p = uvarint(buf, p - 1)
    if n18 <= 0:
        raise Invalid(f'length {n18 - 1} of a field that is never null')
    else:
        n18 -= 1
        if n18 * 16 > end - p:
            raise Invalid(f'{n18} elements announced, {end - p} bytes left')
        m.log_dirs = a19 = []
        for i20 in range(n18):
            e21, = unpack_from_16s(buf, p)
            p += 16
            a19.append(e21)
    m.previous_broker_epoch, t22 = unpack_from_q_B(buf, p)
    p += 9
    if t22:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode BrokerRegistrationRequest v4'] = run.__code__, {'C5': '', 'C8': 'Listener', 'C11': 'Feature'}

def run(m, out, parts):
    b1 = m.cluster_id
    b1 = b1.encode()
    n2 = len(b1)
    if n2 > 32767:
        raise ValueError(f'string of {n2} bytes')
    out += pack_i(m.broker_id)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    out += b1
    u3 = m.incarnation_id
    if len(u3) != 16:
        raise ValueError(f'uuid of {len(u3)} bytes')
    a4 = m.listeners
    n5 = len(a4)
    out += pack_16s(u3)
    if n5 < 127:
        out.append(n5 + 1)
    else:
        out += uvarint(n5 + 1)
    for e6 in a4:
        s7 = e6
        b8 = s7.name
        b8 = b8.encode()
        n9 = len(b8)
        if n9 > 32767:
            raise ValueError(f'string of {n9} bytes')
        if n9 < 127:
            out.append(n9 + 1)
        else:
            out += uvarint(n9 + 1)
        out += b8
        b10 = s7.host
        b10 = b10.encode()
        n11 = len(b10)
        if n11 > 32767:
            raise ValueError(f'string of {n11} bytes')
        if n11 < 127:
            out.append(n11 + 1)
        else:
            out += uvarint(n11 + 1)
        out += b10
        out += pack_H_h_x(s7.port, s7.security_protocol)
    a12 = m.features
    n13 = len(a12)
    if n13 < 127:
        out.append(n13 + 1)
    else:
        out += uvarint(n13 + 1)
    for e14 in a12:
        s15 = e14
        b16 = s15.name
        b16 = b16.encode()
        n17 = len(b16)
        if n17 > 32767:
            raise ValueError(f'string of {n17} bytes')
        if n17 < 127:
            out.append(n17 + 1)
        else:
            out += uvarint(n17 + 1)
        out += b16
        out += pack_h_h_x(s15.min_supported_version, s15.max_supported_version)
    b18 = m.rack
    if b18 is None:
        n19 = -1
        b18 = b''
    else:
        b18 = b18.encode()
        n19 = len(b18)
    if n19 > 32767:
        raise ValueError(f'string of {n19} bytes')
    if n19 < 127:
        out.append(n19 + 1)
    else:
        out += uvarint(n19 + 1)
    out += b18
    a20 = m.log_dirs
    n21 = len(a20)
    out += pack_t(m.is_migrating_zk_broker)
    if n21 < 127:
        out.append(n21 + 1)
    else:
        out += uvarint(n21 + 1)
    for e22 in a20:
        u23 = e22
        if len(u23) != 16:
            raise ValueError(f'uuid of {len(u23)} bytes')
        out += pack_16s(u23)
    out += pack_q_x(m.previous_broker_epoch)
    if out:
        parts.append(out)


FIRST_CODECS['encode BrokerRegistrationRequest v4'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.throttle_time_ms, m.error_code, m.broker_epoch, t1 = unpack_from_i_h_q_B(buf, p)
    p += 15
    if t1:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode BrokerRegistrationResponse v4'] = run.__code__, {'C5': ''}

def run(m, out, parts):
    out += pack_i_h_q_x(m.throttle_time_ms, m.error_code, m.broker_epoch)
    if out:
        parts.append(out)


FIRST_CODECS['encode BrokerRegistrationResponse v4'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    n1 = buf[p]
    p += 1
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        n1 -= 1
        if n1 * 10 > end - p:
            raise Invalid(f'{n1} elements announced, {end - p} bytes left')
        m.topics = a2 = []
        for i3 in range(n1):
            e4 = s5 = new(C7)
            n6 = buf[p]
            p += 1
            if n6 > 127:
                n6, p = uvarint(buf, p - 1)
            if n6 <= 0:
                raise Invalid(f'length {n6 - 1} of a field that is never null')
            else:
                q = p + n6 - 1
                if n6 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s5.name = str(buf[p:q], 'utf-8')
                p = q
            s5.num_partitions, s5.replication_factor, n7 = unpack_from_i_h_B(buf, p)
            p += 7
            if n7 > 127:
                n7, p = uvarint(buf, p - 1)
            if n7 <= 0:
                raise Invalid(f'length {n7 - 1} of a field that is never null')
            else:
                n7 -= 1
                if n7 * 6 > end - p:
                    raise Invalid(f'{n7} elements announced, {end - p} bytes left')
                s5.assignments = a8 = []
                for i9 in range(n7):
                    e10 = s11 = new(C9)
                    s11.partition_index, n12 = unpack_from_i_B(buf, p)
                    p += 5
                    if n12 > 127:
                        n12, p = uvarint(buf, p - 1)
                    if n12 <= 0:
                        raise Invalid(f'length {n12 - 1} of a field that is never null')
                    else:
                        n12 -= 1
                        if n12 * 4 > end - p:
                            raise Invalid(f'{n12} elements announced, {end - p} bytes left')
                        s11.broker_ids = list(unpack_array(f'>{n12}i', buf, p))
                        p += n12 * 4
                    t13 = buf[p]
                    p += 1
                    if t13:
                        p = skip_tags(buf, p - 1, end)
                    a8.append(e10)
            n14 = buf[p]
            p += 1
            if n14 > 127:
                n14, p = uvarint(buf, p - 1)
            if n14 <= 0:
                raise Invalid(f'length {n14 - 1} of a field that is never null')
            else:
                n14 -= 1
                if n14 * 3 > end - p:
                    raise Invalid(f'{n14} elements announced, {end - p} bytes left')
                s5.configs = a15 = []
                for i16 in range(n14):
                    e17 = s18 = new(C11)
                    n19 = buf[p]
                    p += 1
                    if n19 > 127:
                        n19, p = uvarint(buf, p - 1)
                    if n19 <= 0:
                        raise Invalid(f'length {n19 - 1} of a field that is never null')
                    else:
                        q = p + n19 - 1
                        if n19 > 32768:
                            raise Invalid(f'string of {q - p} bytes')
                        if q > end:
                            raise Invalid(f'{q - p} bytes announced, {end - p} left')
                        s18.name = str(buf[p:q], 'utf-8')
                        p = q
                    n20 = buf[p]
                    p += 1
                    if n20 > 127:
                        n20, p = uvarint(buf, p - 1)
                    if n20 <= 0:
                        s18.value = None
                    else:
                        q = p + n20 - 1
                        if n20 > 32768:
                            raise Invalid(f'string of {q - p} bytes')
                        if q > end:
                            raise Invalid(f'{q - p} bytes announced, {end - p} left')
                        s18.value = str(buf[p:q], 'utf-8')
                        p = q
                    t21 = buf[p]
                    p += 1
                    if t21:
                        p = skip_tags(buf, p - 1, end)
                    a15.append(e17)
            t22 = buf[p]
            p += 1
            if t22:
                p = skip_tags(buf, p - 1, end)
            a2.append(e4)
    m.timeout_ms, m.validate_only, t23 = unpack_from_i_t_B(buf, p)
    p += 6
    if t23:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode CreateTopicsRequest v7'] = run.__code__, {'C5': '', 'C7': 'CreatableTopic', 'C9': 'CreatableReplicaAssignment', 'C11': 'CreatableTopicConfig'}

def run(m, out, parts):
    a1 = m.topics
    n2 = len(a1)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    for e3 in a1:
        s4 = e3
        b5 = s4.name
        b5 = b5.encode()
        n6 = len(b5)
        if n6 > 32767:
            raise ValueError(f'string of {n6} bytes')
        if n6 < 127:
            out.append(n6 + 1)
        else:
            out += uvarint(n6 + 1)
        out += b5
        a7 = s4.assignments
        n8 = len(a7)
        out += pack_i_h(s4.num_partitions, s4.replication_factor)
        if n8 < 127:
            out.append(n8 + 1)
        else:
            out += uvarint(n8 + 1)
        for e9 in a7:
            s10 = e9
            a11 = s10.broker_ids
            n12 = len(a11)
            out += pack_i(s10.partition_index)
            if n12 < 127:
                out.append(n12 + 1)
            else:
                out += uvarint(n12 + 1)
            out += pack_array(f'>{len(a11)}i', *a11)
            out += pack_x()
        a13 = s4.configs
        n14 = len(a13)
        if n14 < 127:
            out.append(n14 + 1)
        else:
            out += uvarint(n14 + 1)
        for e15 in a13:
            s16 = e15
            b17 = s16.name
            b17 = b17.encode()
            n18 = len(b17)
            if n18 > 32767:
                raise ValueError(f'string of {n18} bytes')
            if n18 < 127:
                out.append(n18 + 1)
            else:
                out += uvarint(n18 + 1)
            out += b17
            b19 = s16.value
            if b19 is None:
                n20 = -1
                b19 = b''
            else:
                b19 = b19.encode()
                n20 = len(b19)
            if n20 > 32767:
                raise ValueError(f'string of {n20} bytes')
            if n20 < 127:
                out.append(n20 + 1)
            else:
                out += uvarint(n20 + 1)
            out += b19
            out += pack_x()
        out += pack_x()
    out += pack_i_t_x(m.timeout_ms, m.validate_only)
    if out:
        parts.append(out)


FIRST_CODECS['encode CreateTopicsRequest v7'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.throttle_time_ms, n1 = unpack_from_i_B(buf, p)
    p += 5
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        n1 -= 1
        if n1 * 28 > end - p:
            raise Invalid(f'{n1} elements announced, {end - p} bytes left')
        m.topics = a2 = []
        for i3 in range(n1):
            e4 = s5 = new(C7)
            s5.topic_config_error_code = 0
            n6 = buf[p]
            p += 1
            if n6 > 127:
                n6, p = uvarint(buf, p - 1)
            if n6 <= 0:
                raise Invalid(f'length {n6 - 1} of a field that is never null')
            else:
                q = p + n6 - 1
                if n6 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s5.name = str(buf[p:q], 'utf-8')
                p = q
            s5.topic_id, s5.error_code, n7 = unpack_from_16s_h_B(buf, p)
            p += 19
            if n7 > 127:
                n7, p = uvarint(buf, p - 1)
            if n7 <= 0:
                s5.error_message = None
            else:
                q = p + n7 - 1
                if n7 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s5.error_message = str(buf[p:q], 'utf-8')
                p = q
            s5.num_partitions, s5.replication_factor, n8 = unpack_from_i_h_B(buf, p)
            p += 7
            if n8 > 127:
                n8, p = uvarint(buf, p - 1)
            if n8 <= 0:
                s5.configs = None
            else:
                n8 -= 1
                if n8 * 6 > end - p:
                    raise Invalid(f'{n8} elements announced, {end - p} bytes left')
                s5.configs = a9 = []
                for i10 in range(n8):
                    e11 = s12 = new(C11)
                    n13 = buf[p]
                    p += 1
                    if n13 > 127:
                        n13, p = uvarint(buf, p - 1)
                    if n13 <= 0:
                        raise Invalid(f'length {n13 - 1} of a field that is never null')
                    else:
                        q = p + n13 - 1
                        if n13 > 32768:
                            raise Invalid(f'string of {q - p} bytes')
                        if q > end:
                            raise Invalid(f'{q - p} bytes announced, {end - p} left')
                        s12.name = str(buf[p:q], 'utf-8')
                        p = q
                    n14 = buf[p]
                    p += 1
                    if n14 > 127:
                        n14, p = uvarint(buf, p - 1)
                    if n14 <= 0:
                        s12.value = None
                    else:
                        q = p + n14 - 1
                        if n14 > 32768:
                            raise Invalid(f'string of {q - p} bytes')
                        if q > end:
                            raise Invalid(f'{q - p} bytes announced, {end - p} left')
                        s12.value = str(buf[p:q], 'utf-8')
                        p = q
                    s12.read_only, s12.config_source, s12.is_sensitive, t15 = unpack_from_t_b_t_B(buf, p)
                    p += 4
                    if t15:
                        p = skip_tags(buf, p - 1, end)
                    a9.append(e11)
            t16 = buf[p]
            p += 1
            if t16:
                t16, p = uvarint(buf, p - 1)
                if t16 < 0:
                    raise Invalid(f'{t16} tagged fields')
                for _ in range(t16):
                    k17, p = uvarint(buf, p)
                    z18, p = uvarint(buf, p)
                    q19 = p + z18
                    if z18 < 0 or q19 > end:
                        raise Invalid(f'tagged field of {z18} bytes with {end - p} left')
                    if k17 == 0:
                        s5.topic_config_error_code, = unpack_from_h(buf, p)
                        p += 2
                    else:
                        p = q19
                    if p != q19:
                        raise Invalid(f'tagged field {k17} ends at {p}, not at {q19}')
            a2.append(e4)
    t20 = buf[p]
    p += 1
    if t20:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode CreateTopicsResponse v7'] = run.__code__, {'C5': '', 'C7': 'CreatableTopicResult', 'C11': 'CreatableTopicConfigs'}

def run(m, out, parts):
    a1 = m.topics
    n2 = len(a1)
    out += pack_i(m.throttle_time_ms)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    for e3 in a1:
        s4 = e3
        b5 = s4.name
        b5 = b5.encode()
        n6 = len(b5)
        if n6 > 32767:
            raise ValueError(f'string of {n6} bytes')
        if n6 < 127:
            out.append(n6 + 1)
        else:
            out += uvarint(n6 + 1)
        out += b5
        u7 = s4.topic_id
        if len(u7) != 16:
            raise ValueError(f'uuid of {len(u7)} bytes')
        b8 = s4.error_message
        if b8 is None:
            n9 = -1
            b8 = b''
        else:
            b8 = b8.encode()
            n9 = len(b8)
        if n9 > 32767:
            raise ValueError(f'string of {n9} bytes')
        out += pack_16s_h(u7, s4.error_code)
        if n9 < 127:
            out.append(n9 + 1)
        else:
            out += uvarint(n9 + 1)
        out += b8
        a10 = s4.configs
        if a10 is None:
            n11 = -1
            a10 = ()
        else:
            n11 = len(a10)
        out += pack_i_h(s4.num_partitions, s4.replication_factor)
        if n11 < 127:
            out.append(n11 + 1)
        else:
            out += uvarint(n11 + 1)
        for e12 in a10:
            s13 = e12
            b14 = s13.name
            b14 = b14.encode()
            n15 = len(b14)
            if n15 > 32767:
                raise ValueError(f'string of {n15} bytes')
            if n15 < 127:
                out.append(n15 + 1)
            else:
                out += uvarint(n15 + 1)
            out += b14
            b16 = s13.value
            if b16 is None:
                n17 = -1
                b16 = b''
            else:
                b16 = b16.encode()
                n17 = len(b16)
            if n17 > 32767:
                raise ValueError(f'string of {n17} bytes')
            if n17 < 127:
                out.append(n17 + 1)
            else:
                out += uvarint(n17 + 1)
            out += b16
            out += pack_t_b_t_x(s13.read_only, s13.config_source, s13.is_sensitive)
        t18 = s4.topic_config_error_code != 0
        if t18:
            out += uvarint(t18)
            if t18:
                o19 = bytearray()
                o19 += pack_h(s4.topic_config_error_code)
                out += uvarint(0)
                out += uvarint(len(o19))
                out += o19
        else:
            out.append(0)
    out += pack_x()
    if out:
        parts.append(out)


FIRST_CODECS['encode CreateTopicsResponse v7'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    n1 = buf[p]
    p += 1
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        q = p + n1 - 1
        if n1 > 32768:
            raise Invalid(f'string of {q - p} bytes')
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.type = str(buf[p:q], 'utf-8')
        p = q
    n2 = buf[p]
    p += 1
    if n2 > 127:
        n2, p = uvarint(buf, p - 1)
    if n2 <= 0:
        raise Invalid(f'length {n2 - 1} of a field that is never null')
    else:
        q = p + n2 - 1
        if n2 > 32768:
            raise Invalid(f'string of {q - p} bytes')
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.name = str(buf[p:q], 'utf-8')
        p = q
    m.token_authenticated, t3 = unpack_from_t_B(buf, p)
    p += 2
    if t3:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode DefaultPrincipalData v0'] = run.__code__, {'C5': ''}

def run(m, out, parts):
    b1 = m.type
    b1 = b1.encode()
    n2 = len(b1)
    if n2 > 32767:
        raise ValueError(f'string of {n2} bytes')
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    out += b1
    b3 = m.name
    b3 = b3.encode()
    n4 = len(b3)
    if n4 > 32767:
        raise ValueError(f'string of {n4} bytes')
    if n4 < 127:
        out.append(n4 + 1)
    else:
        out += uvarint(n4 + 1)
    out += b3
    out += pack_t_x(m.token_authenticated)
    if out:
        parts.append(out)


FIRST_CODECS['encode DefaultPrincipalData v0'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.request_id = b'\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00'
    n1 = buf[p]
    p += 1
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        q = p + n1 - 1
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.request_data = bytes(buf[p:q])
        p = q
    n2 = buf[p]
    p += 1
    if n2 > 127:
        n2, p = uvarint(buf, p - 1)
    if n2 <= 0:
        m.request_principal = None
    else:
        q = p + n2 - 1
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.request_principal = bytes(buf[p:q])
        p = q
    n3 = buf[p]
    p += 1
    if n3 > 127:
        n3, p = uvarint(buf, p - 1)
    if n3 <= 0:
        raise Invalid(f'length {n3 - 1} of a field that is never null')
    else:
        q = p + n3 - 1
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.client_host_address = bytes(buf[p:q])
        p = q
    t4 = buf[p]
    p += 1
    if t4:
        t4, p = uvarint(buf, p - 1)
        if t4 < 0:
            raise Invalid(f'{t4} tagged fields')
        for _ in range(t4):
            k5, p = uvarint(buf, p)
            z6, p = uvarint(buf, p)
            q7 = p + z6
            if z6 < 0 or q7 > end:
                raise Invalid(f'tagged field of {z6} bytes with {end - p} left')
            if k5 == 10000:
                m.request_id, = unpack_from_16s(buf, p)
                p += 16
            else:
                p = q7
            if p != q7:
                raise Invalid(f'tagged field {k5} ends at {p}, not at {q7}')
    return m, p


FIRST_CODECS['decode EnvelopeRequest v0'] = run.__code__, {'C5': ''}

def run(m, out, parts):
    b1 = m.request_data
    n2 = len(b1)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    out += b1
    b3 = m.request_principal
    if b3 is None:
        n4 = -1
        b3 = b''
    else:
        n4 = len(b3)
    if n4 < 127:
        out.append(n4 + 1)
    else:
        out += uvarint(n4 + 1)
    out += b3
    b5 = m.client_host_address
    n6 = len(b5)
    if n6 < 127:
        out.append(n6 + 1)
    else:
        out += uvarint(n6 + 1)
    out += b5
    t7 = m.request_id != b'\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00'
    if t7:
        out += uvarint(t7)
        if t7:
            o8 = bytearray()
            u9 = m.request_id
            if len(u9) != 16:
                raise ValueError(f'uuid of {len(u9)} bytes')
            o8 += pack_16s(u9)
            out += uvarint(10000)
            out += uvarint(len(o8))
            out += o8
    else:
        out.append(0)
    if out:
        parts.append(out)


FIRST_CODECS['encode EnvelopeRequest v0'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    n1 = buf[p]
    p += 1
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        m.response_data = None
    else:
        q = p + n1 - 1
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.response_data = bytes(buf[p:q])
        p = q
    m.error_code, t2 = unpack_from_h_B(buf, p)
    p += 3
    if t2:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode EnvelopeResponse v0'] = run.__code__, {'C5': ''}

def run(m, out, parts):
    b1 = m.response_data
    if b1 is None:
        n2 = -1
        b1 = b''
    else:
        n2 = len(b1)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    out += b1
    out += pack_h_x(m.error_code)
    if out:
        parts.append(out)


FIRST_CODECS['encode EnvelopeResponse v0'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.replica_id = -1
    m.cluster_id = None
    m.replica_state = s1 = new(C6)
    s1.replica_id = -1
    s1.replica_epoch = -1
    m.max_wait_ms, m.min_bytes, m.max_bytes, m.isolation_level, m.session_id, m.session_epoch, n2 = unpack_from_i_i_i_b_i_i_B(buf, p)
    p += 22
    if n2 > 127:
        n2, p = uvarint(buf, p - 1)
    if n2 <= 0:
        raise Invalid(f'length {n2 - 1} of a field that is never null')
    else:
        n2 -= 1
        if n2 * 18 > end - p:
            raise Invalid(f'{n2} elements announced, {end - p} bytes left')
        m.topics = a3 = []
        for i4 in range(n2):
            e5 = s6 = new(C8)
            s6.topic = ''
            s6.topic_id, n7 = unpack_from_16s_B(buf, p)
            p += 17
            if n7 > 127:
                n7, p = uvarint(buf, p - 1)
            if n7 <= 0:
                raise Invalid(f'length {n7 - 1} of a field that is never null')
            else:
                n7 -= 1
                if n7 * 33 > end - p:
                    raise Invalid(f'{n7} elements announced, {end - p} bytes left')
                s6.partitions = a8 = []
                for i9 in range(n7):
                    e10 = s11 = new(C10)
                    s11.replica_directory_id = b'\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00'
                    s11.high_watermark = 9223372036854775807
                    s11.partition, s11.current_leader_epoch, s11.fetch_offset, s11.last_fetched_epoch, s11.log_start_offset, s11.partition_max_bytes, t12 = unpack_from_i_i_q_i_q_i_B(buf, p)
                    p += 33
                    if t12:
                        t12, p = uvarint(buf, p - 1)
                        if t12 < 0:
                            raise Invalid(f'{t12} tagged fields')
                        for _ in range(t12):
                            k13, p = uvarint(buf, p)
                            z14, p = uvarint(buf, p)
                            q15 = p + z14
                            if z14 < 0 or q15 > end:
                                raise Invalid(f'tagged field of {z14} bytes with {end - p} left')
                            if k13 == 0:
                                s11.replica_directory_id, = unpack_from_16s(buf, p)
                                p += 16
                            elif k13 == 1:
                                s11.high_watermark, = unpack_from_q(buf, p)
                                p += 8
                            else:
                                p = q15
                            if p != q15:
                                raise Invalid(f'tagged field {k13} ends at {p}, not at {q15}')
                    a8.append(e10)
            t16 = buf[p]
            p += 1
            if t16:
                p = skip_tags(buf, p - 1, end)
            a3.append(e5)
    n17 = buf[p]
    p += 1
    if n17 > 127:
        n17, p = uvarint(buf, p - 1)
    if n17 <= 0:
        raise Invalid(f'length {n17 - 1} of a field that is never null')
    else:
        n17 -= 1
        if n17 * 18 > end - p:
            raise Invalid(f'{n17} elements announced, {end - p} bytes left')
        m.forgotten_topics_data = a18 = []
        for i19 in range(n17):
            e20 = s21 = new(C15)
            s21.topic = ''
            s21.topic_id, n22 = unpack_from_16s_B(buf, p)
            p += 17
            if n22 > 127:
                n22, p = uvarint(buf, p - 1)
            if n22 <= 0:
                raise Invalid(f'length {n22 - 1} of a field that is never null')
            else:
                n22 -= 1
                if n22 * 4 > end - p:
                    raise Invalid(f'{n22} elements announced, {end - p} bytes left')
                s21.partitions = list(unpack_array(f'>{n22}i', buf, p))
                p += n22 * 4
            t23 = buf[p]
            p += 1
            if t23:
                p = skip_tags(buf, p - 1, end)
            a18.append(e20)
    n24 = buf[p]
    p += 1
    if n24 > 127:
        n24, p = uvarint(buf, p - 1)
    if n24 <= 0:
        raise Invalid(f'length {n24 - 1} of a field that is never null')
    else:
        q = p + n24 - 1
        if n24 > 32768:
            raise Invalid(f'string of {q - p} bytes')
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.rack_id = str(buf[p:q], 'utf-8')
        p = q
    t25 = buf[p]
    p += 1
    if t25:
        t25, p = uvarint(buf, p - 1)
        if t25 < 0:
            raise Invalid(f'{t25} tagged fields')
        for _ in range(t25):
            k26, p = uvarint(buf, p)
            z27, p = uvarint(buf, p)
            q28 = p + z27
            if z27 < 0 or q28 > end:
                raise Invalid(f'tagged field of {z27} bytes with {end - p} left')
            if k26 == 0:
                n29 = buf[p]
                p += 1
                if n29 > 127:
                    n29, p = uvarint(buf, p - 1)
                if n29 <= 0:
                    m.cluster_id = None
                else:
                    q = p + n29 - 1
                    if n29 > 32768:
                        raise Invalid(f'string of {q - p} bytes')
                    if q > end:
                        raise Invalid(f'{q - p} bytes announced, {end - p} left')
                    m.cluster_id = str(buf[p:q], 'utf-8')
                    p = q
            elif k26 == 1:
                m.replica_state = s30 = new(C6)
                s30.replica_id, s30.replica_epoch, t31 = unpack_from_i_q_B(buf, p)
                p += 13
                if t31:
                    p = skip_tags(buf, p - 1, end)
            else:
                p = q28
            if p != q28:
                raise Invalid(f'tagged field {k26} ends at {p}, not at {q28}')
    return m, p


FIRST_CODECS['decode FetchRequest v18'] = run.__code__, {'C5': '', 'C6': 'ReplicaState', 'C8': 'FetchTopic', 'C10': 'FetchPartition', 'C15': 'ForgottenTopic'}

def run(m, out, parts):
    if m.replica_id != -1:
        raise ValueError('version 18 has no such field')
    a1 = m.topics
    n2 = len(a1)
    out += pack_i_i_i_b_i_i(m.max_wait_ms, m.min_bytes, m.max_bytes, m.isolation_level, m.session_id, m.session_epoch)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    for e3 in a1:
        s4 = e3
        u5 = s4.topic_id
        if len(u5) != 16:
            raise ValueError(f'uuid of {len(u5)} bytes')
        a6 = s4.partitions
        n7 = len(a6)
        out += pack_16s(u5)
        if n7 < 127:
            out.append(n7 + 1)
        else:
            out += uvarint(n7 + 1)
        for e8 in a6:
            s9 = e8
            out += pack_i_i_q_i_q_i(s9.partition, s9.current_leader_epoch, s9.fetch_offset, s9.last_fetched_epoch, s9.log_start_offset, s9.partition_max_bytes)
            t10 = s9.replica_directory_id != b'\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00'
            t11 = s9.high_watermark != 9223372036854775807
            if t10 or t11:
                out += uvarint(t10 + t11)
                if t10:
                    o12 = bytearray()
                    u13 = s9.replica_directory_id
                    if len(u13) != 16:
                        raise ValueError(f'uuid of {len(u13)} bytes')
                    o12 += pack_16s(u13)
                    out += uvarint(0)
                    out += uvarint(len(o12))
                    out += o12
                if t11:
                    o14 = bytearray()
                    o14 += pack_q(s9.high_watermark)
                    out += uvarint(1)
                    out += uvarint(len(o14))
                    out += o14
            else:
                out.append(0)
        out += pack_x()
    a15 = m.forgotten_topics_data
    n16 = len(a15)
    if n16 < 127:
        out.append(n16 + 1)
    else:
        out += uvarint(n16 + 1)
    for e17 in a15:
        s18 = e17
        u19 = s18.topic_id
        if len(u19) != 16:
            raise ValueError(f'uuid of {len(u19)} bytes')
        a20 = s18.partitions
        n21 = len(a20)
        out += pack_16s(u19)
        if n21 < 127:
            out.append(n21 + 1)
        else:
            out += uvarint(n21 + 1)
        out += pack_array(f'>{len(a20)}i', *a20)
        out += pack_x()
    b22 = m.rack_id
    b22 = b22.encode()
    n23 = len(b22)
    if n23 > 32767:
        raise ValueError(f'string of {n23} bytes')
    if n23 < 127:
        out.append(n23 + 1)
    else:
        out += uvarint(n23 + 1)
    out += b22
    t24 = m.cluster_id is not None
    t25 = (m.replica_state is None or m.replica_state.replica_id != -1 or m.replica_state.replica_epoch != -1)
    if t24 or t25:
        out += uvarint(t24 + t25)
        if t24:
            o26 = bytearray()
            b27 = m.cluster_id
            if b27 is None:
                n28 = -1
                b27 = b''
            else:
                b27 = b27.encode()
                n28 = len(b27)
            if n28 > 32767:
                raise ValueError(f'string of {n28} bytes')
            if n28 < 127:
                o26.append(n28 + 1)
            else:
                o26 += uvarint(n28 + 1)
            o26 += b27
            out += uvarint(0)
            out += uvarint(len(o26))
            out += o26
        if t25:
            o29 = bytearray()
            s30 = m.replica_state
            o29 += pack_i_q_x(s30.replica_id, s30.replica_epoch)
            out += uvarint(1)
            out += uvarint(len(o29))
            out += o29
    else:
        out.append(0)
    if out:
        parts.append(out)


FIRST_CODECS['encode FetchRequest v18'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.node_endpoints = []
    m.throttle_time_ms, m.error_code, m.session_id, n1 = unpack_from_i_h_i_B(buf, p)
    p += 11
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        n1 -= 1
        if n1 * 18 > end - p:
            raise Invalid(f'{n1} elements announced, {end - p} bytes left')
        m.responses = a2 = []
        for i3 in range(n1):
            e4 = s5 = new(C7)
            s5.topic = ''
            s5.topic_id, n6 = unpack_from_16s_B(buf, p)
            p += 17
            if n6 > 127:
                n6, p = uvarint(buf, p - 1)
            if n6 <= 0:
                raise Invalid(f'length {n6 - 1} of a field that is never null')
            else:
                n6 -= 1
                if n6 * 37 > end - p:
                    raise Invalid(f'{n6} elements announced, {end - p} bytes left')
                s5.partitions = a7 = []
                for i8 in range(n6):
                    e9 = s10 = new(C9)
                    s10.diverging_epoch = s11 = new(C10)
                    s11.epoch = -1
                    s11.end_offset = -1
                    s10.current_leader = s12 = new(C11)
                    s12.leader_id = -1
                    s12.leader_epoch = -1
                    s10.snapshot_id = s13 = new(C12)
                    s13.end_offset = -1
                    s13.epoch = -1
                    s10.partition_index, s10.error_code, s10.high_watermark, s10.last_stable_offset, s10.log_start_offset, n14 = unpack_from_i_h_q_q_q_B(buf, p)
                    p += 31
                    if n14 > 127:
                        n14, p = uvarint(buf, p - 1)
                    if n14 <= 0:
                        s10.aborted_transactions = None
                    else:
                        n14 -= 1
                        if n14 * 17 > end - p:
                            raise Invalid(f'{n14} elements announced, {end - p} bytes left')
                        s10.aborted_transactions = a15 = []
                        for i16 in range(n14):
                            e17 = s18 = new(C14)
                            s18.producer_id, s18.first_offset, t19 = unpack_from_q_q_B(buf, p)
                            p += 17
                            if t19:
                                p = skip_tags(buf, p - 1, end)
                            a15.append(e17)
                    s10.preferred_read_replica, n20 = unpack_from_i_B(buf, p)
                    p += 5
                    if n20 > 127:
                        n20, p = uvarint(buf, p - 1)
                    if n20 <= 0:
                        s10.records = None
                    else:
                        q = p + n20 - 1
                        if q > end:
                            raise Invalid(f'{q - p} bytes announced, {end - p} left')
                        s10.records = buf[p:q]
                        p = q
                    t21 = buf[p]
                    p += 1
                    if t21:
                        t21, p = uvarint(buf, p - 1)
                        if t21 < 0:
                            raise Invalid(f'{t21} tagged fields')
                        for _ in range(t21):
                            k22, p = uvarint(buf, p)
                            z23, p = uvarint(buf, p)
                            q24 = p + z23
                            if z23 < 0 or q24 > end:
                                raise Invalid(f'tagged field of {z23} bytes with {end - p} left')
                            if k22 == 0:
                                s10.diverging_epoch = s25 = new(C10)
                                s25.epoch, s25.end_offset, t26 = unpack_from_i_q_B(buf, p)
                                p += 13
                                if t26:
                                    p = skip_tags(buf, p - 1, end)
                            elif k22 == 1:
                                s10.current_leader = s27 = new(C11)
                                s27.leader_id, s27.leader_epoch, t28 = unpack_from_i_i_B(buf, p)
                                p += 9
                                if t28:
                                    p = skip_tags(buf, p - 1, end)
                            elif k22 == 2:
                                s10.snapshot_id = s29 = new(C12)
                                s29.end_offset, s29.epoch, t30 = unpack_from_q_i_B(buf, p)
                                p += 13
                                if t30:
                                    p = skip_tags(buf, p - 1, end)
                            else:
                                p = q24
                            if p != q24:
                                raise Invalid(f'tagged field {k22} ends at {p}, not at {q24}')
                    a7.append(e9)
            t31 = buf[p]
            p += 1
            if t31:
                p = skip_tags(buf, p - 1, end)
            a2.append(e4)
    t32 = buf[p]
    p += 1
    if t32:
        t32, p = uvarint(buf, p - 1)
        if t32 < 0:
            raise Invalid(f'{t32} tagged fields')
        for _ in range(t32):
            k33, p = uvarint(buf, p)
            z34, p = uvarint(buf, p)
            q35 = p + z34
            if z34 < 0 or q35 > end:
                raise Invalid(f'tagged field of {z34} bytes with {end - p} left')
            if k33 == 0:
                n36 = buf[p]
                p += 1
                if n36 > 127:
                    n36, p = uvarint(buf, p - 1)
                if n36 <= 0:
                    raise Invalid(f'length {n36 - 1} of a field that is never null')
                else:
                    n36 -= 1
                    if n36 * 11 > end - p:
                        raise Invalid(f'{n36} elements announced, {end - p} bytes left')
                    m.node_endpoints = a37 = []
                    for i38 in range(n36):
                        e39 = s40 = new(C21)
                        s40.node_id, n41 = unpack_from_i_B(buf, p)
                        p += 5
                        if n41 > 127:
                            n41, p = uvarint(buf, p - 1)
                        if n41 <= 0:
                            raise Invalid(f'length {n41 - 1} of a field that is never null')
                        else:
                            q = p + n41 - 1
                            if n41 > 32768:
                                raise Invalid(f'string of {q - p} bytes')
                            if q > end:
                                raise Invalid(f'{q - p} bytes announced, {end - p} left')
                            s40.host = str(buf[p:q], 'utf-8')
                            p = q
                        s40.port, n42 = unpack_from_i_B(buf, p)
                        p += 5
                        if n42 > 127:
                            n42, p = uvarint(buf, p - 1)
                        if n42 <= 0:
                            s40.rack = None
                        else:
                            q = p + n42 - 1
                            if n42 > 32768:
                                raise Invalid(f'string of {q - p} bytes')
                            if q > end:
                                raise Invalid(f'{q - p} bytes announced, {end - p} left')
                            s40.rack = str(buf[p:q], 'utf-8')
                            p = q
                        t43 = buf[p]
                        p += 1
                        if t43:
                            p = skip_tags(buf, p - 1, end)
                        a37.append(e39)
            else:
                p = q35
            if p != q35:
                raise Invalid(f'tagged field {k33} ends at {p}, not at {q35}')
    return m, p


FIRST_CODECS['decode FetchResponse v18'] = run.__code__, {'C5': '', 'C7': 'FetchableTopicResponse', 'C9': 'PartitionData', 'C10': 'EpochEndOffset', 'C11': 'LeaderIdAndEpoch', 'C12': 'SnapshotId', 'C14': 'AbortedTransaction', 'C21': 'NodeEndpoint'}

def run(m, out, parts):
    a1 = m.responses
    n2 = len(a1)
    out += pack_i_h_i(m.throttle_time_ms, m.error_code, m.session_id)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    for e3 in a1:
        s4 = e3
        u5 = s4.topic_id
        if len(u5) != 16:
            raise ValueError(f'uuid of {len(u5)} bytes')
        a6 = s4.partitions
        n7 = len(a6)
        out += pack_16s(u5)
        if n7 < 127:
            out.append(n7 + 1)
        else:
            out += uvarint(n7 + 1)
        for e8 in a6:
            s9 = e8
            a10 = s9.aborted_transactions
            if a10 is None:
                n11 = -1
                a10 = ()
            else:
                n11 = len(a10)
            out += pack_i_h_q_q_q(s9.partition_index, s9.error_code, s9.high_watermark, s9.last_stable_offset, s9.log_start_offset)
            if n11 < 127:
                out.append(n11 + 1)
            else:
                out += uvarint(n11 + 1)
            for e12 in a10:
                s13 = e12
                out += pack_q_q_x(s13.producer_id, s13.first_offset)
            b14 = s9.records
            if b14 is None:
                n15 = -1
                b14 = b''
            else:
                n15 = len(b14)
            out += pack_i(s9.preferred_read_replica)
            if n15 < 127:
                out.append(n15 + 1)
            else:
                out += uvarint(n15 + 1)
            if n15 > 0:
                parts.append(out)
                parts.append(b14)
                out = bytearray()
            t16 = (s9.diverging_epoch is None or s9.diverging_epoch.epoch != -1 or s9.diverging_epoch.end_offset != -1)
            t17 = (s9.current_leader is None or s9.current_leader.leader_id != -1 or s9.current_leader.leader_epoch != -1)
            t18 = (s9.snapshot_id is None or s9.snapshot_id.end_offset != -1 or s9.snapshot_id.epoch != -1)
            if t16 or t17 or t18:
                out += uvarint(t16 + t17 + t18)
                if t16:
                    o19 = bytearray()
                    s20 = s9.diverging_epoch
                    o19 += pack_i_q_x(s20.epoch, s20.end_offset)
                    out += uvarint(0)
                    out += uvarint(len(o19))
                    out += o19
                if t17:
                    o21 = bytearray()
                    s22 = s9.current_leader
                    o21 += pack_i_i_x(s22.leader_id, s22.leader_epoch)
                    out += uvarint(1)
                    out += uvarint(len(o21))
                    out += o21
                if t18:
                    o23 = bytearray()
                    s24 = s9.snapshot_id
                    o23 += pack_q_i_x(s24.end_offset, s24.epoch)
                    out += uvarint(2)
                    out += uvarint(len(o23))
                    out += o23
            else:
                out.append(0)
        out += pack_x()
    t25 = (m.node_endpoints is None or len(m.node_endpoints) != 0)
    if t25:
        out += uvarint(t25)
        if t25:
            o26 = bytearray()
            a27 = m.node_endpoints
            n28 = len(a27)
            if n28 < 127:
                o26.append(n28 + 1)
            else:
                o26 += uvarint(n28 + 1)
            for e29 in a27:
                s30 = e29
                b31 = s30.host
                b31 = b31.encode()
                n32 = len(b31)
                if n32 > 32767:
                    raise ValueError(f'string of {n32} bytes')
                o26 += pack_i(s30.node_id)
                if n32 < 127:
                    o26.append(n32 + 1)
                else:
                    o26 += uvarint(n32 + 1)
                o26 += b31
                b33 = s30.rack
                if b33 is None:
                    n34 = -1
                    b33 = b''
                else:
                    b33 = b33.encode()
                    n34 = len(b33)
                if n34 > 32767:
                    raise ValueError(f'string of {n34} bytes')
                o26 += pack_i(s30.port)
                if n34 < 127:
                    o26.append(n34 + 1)
                else:
                    o26 += uvarint(n34 + 1)
                o26 += b33
                o26 += pack_x()
            out += uvarint(0)
            out += uvarint(len(o26))
            out += o26
    else:
        out.append(0)
    if out:
        parts.append(out)


FIRST_CODECS['encode FetchResponse v18'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.enable_2pc = False
    m.keep_prepared_txn = False
    n1 = buf[p]
    p += 1
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        m.transactional_id = None
    else:
        q = p + n1 - 1
        if n1 > 32768:
            raise Invalid(f'string of {q - p} bytes')
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.transactional_id = str(buf[p:q], 'utf-8')
        p = q
    m.transaction_timeout_ms, m.producer_id, m.producer_epoch, t2 = unpack_from_i_q_h_B(buf, p)
    p += 15
    if t2:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode InitProducerIdRequest v5'] = run.__code__, {'C5': ''}

def run(m, out, parts):
    if m.enable_2pc != False:
        raise ValueError('version 5 has no such field')
    if m.keep_prepared_txn != False:
        raise ValueError('version 5 has no such field')
    b1 = m.transactional_id
    if b1 is None:
        n2 = -1
        b1 = b''
    else:
        b1 = b1.encode()
        n2 = len(b1)
    if n2 > 32767:
        raise ValueError(f'string of {n2} bytes')
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    out += b1
    out += pack_i_q_h_x(m.transaction_timeout_ms, m.producer_id, m.producer_epoch)
    if out:
        parts.append(out)


FIRST_CODECS['encode InitProducerIdRequest v5'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.ongoing_txn_producer_id = -1
    m.ongoing_txn_producer_epoch = -1
    m.throttle_time_ms, m.error_code, m.producer_id, m.producer_epoch, t1 = unpack_from_i_h_q_h_B(buf, p)
    p += 17
    if t1:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode InitProducerIdResponse v5'] = run.__code__, {'C5': ''}

def run(m, out, parts):
    if m.ongoing_txn_producer_id != -1:
        raise ValueError('version 5 has no such field')
    if m.ongoing_txn_producer_epoch != -1:
        raise ValueError('version 5 has no such field')
    out += pack_i_h_q_h_x(m.throttle_time_ms, m.error_code, m.producer_id, m.producer_epoch)
    if out:
        parts.append(out)


FIRST_CODECS['encode InitProducerIdResponse v5'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.version, m.kraft_version, t1 = unpack_from_h_h_B(buf, p)
    p += 5
    if t1:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode KRaftVersionRecord v0'] = run.__code__, {'C5': ''}

def run(m, out, parts):
    out += pack_h_h_x(m.version, m.kraft_version)
    if out:
        parts.append(out)


FIRST_CODECS['encode KRaftVersionRecord v0'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.version, m.leader_id, n1 = unpack_from_h_i_B(buf, p)
    p += 7
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        n1 -= 1
        if n1 * 5 > end - p:
            raise Invalid(f'{n1} elements announced, {end - p} bytes left')
        m.voters = a2 = []
        for i3 in range(n1):
            e4 = s5 = new(C7)
            s5.voter_directory_id = b'\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00'
            s5.voter_id, t6 = unpack_from_i_B(buf, p)
            p += 5
            if t6:
                p = skip_tags(buf, p - 1, end)
            a2.append(e4)
    n7 = buf[p]
    p += 1
    if n7 > 127:
        n7, p = uvarint(buf, p - 1)
    if n7 <= 0:
        raise Invalid(f'length {n7 - 1} of a field that is never null')
    else:
        n7 -= 1
        if n7 * 5 > end - p:
            raise Invalid(f'{n7} elements announced, {end - p} bytes left')
        m.granting_voters = a8 = []
        for i9 in range(n7):
            e10 = s11 = new(C7)
            s11.voter_directory_id = b'\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00'
            s11.voter_id, t12 = unpack_from_i_B(buf, p)
            p += 5
            if t12:
                p = skip_tags(buf, p - 1, end)
            a8.append(e10)
    t13 = buf[p]
    p += 1
    if t13:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode LeaderChangeMessage v0'] = run.__code__, {'C5': '', 'C7': 'Voter'}

def run(m, out, parts):
    a1 = m.voters
    n2 = len(a1)
    out += pack_h_i(m.version, m.leader_id)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    for e3 in a1:
        s4 = e3
        if s4.voter_directory_id != b'\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00':
            raise ValueError('version 0 has no such field')
        out += pack_i_x(s4.voter_id)
    a5 = m.granting_voters
    n6 = len(a5)
    if n6 < 127:
        out.append(n6 + 1)
    else:
        out += uvarint(n6 + 1)
    for e7 in a5:
        s8 = e7
        if s8.voter_directory_id != b'\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00':
            raise ValueError('version 0 has no such field')
        out += pack_i_x(s8.voter_id)
    out += pack_x()
    if out:
        parts.append(out)


FIRST_CODECS['encode LeaderChangeMessage v0'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.include_cluster_authorized_operations = False
    n1 = buf[p]
    p += 1
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        m.topics = None
    else:
        n1 -= 1
        if n1 * 18 > end - p:
            raise Invalid(f'{n1} elements announced, {end - p} bytes left')
        m.topics = a2 = []
        for i3 in range(n1):
            e4 = s5 = new(C7)
            s5.topic_id, n6 = unpack_from_16s_B(buf, p)
            p += 17
            if n6 > 127:
                n6, p = uvarint(buf, p - 1)
            if n6 <= 0:
                s5.name = None
            else:
                q = p + n6 - 1
                if n6 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s5.name = str(buf[p:q], 'utf-8')
                p = q
            t7 = buf[p]
            p += 1
            if t7:
                p = skip_tags(buf, p - 1, end)
            a2.append(e4)
    m.allow_auto_topic_creation, m.include_topic_authorized_operations, t8 = unpack_from_t_t_B(buf, p)
    p += 3
    if t8:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode MetadataRequest v13'] = run.__code__, {'C5': '', 'C7': 'MetadataRequestTopic'}

def run(m, out, parts):
    if m.include_cluster_authorized_operations != False:
        raise ValueError('version 13 has no such field')
    a1 = m.topics
    if a1 is None:
        n2 = -1
        a1 = ()
    else:
        n2 = len(a1)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    for e3 in a1:
        s4 = e3
        u5 = s4.topic_id
        if len(u5) != 16:
            raise ValueError(f'uuid of {len(u5)} bytes')
        b6 = s4.name
        if b6 is None:
            n7 = -1
            b6 = b''
        else:
            b6 = b6.encode()
            n7 = len(b6)
        if n7 > 32767:
            raise ValueError(f'string of {n7} bytes')
        out += pack_16s(u5)
        if n7 < 127:
            out.append(n7 + 1)
        else:
            out += uvarint(n7 + 1)
        out += b6
        out += pack_x()
    out += pack_t_t_x(m.allow_auto_topic_creation, m.include_topic_authorized_operations)
    if out:
        parts.append(out)


FIRST_CODECS['encode MetadataRequest v13'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.cluster_authorized_operations = -2147483648
    m.throttle_time_ms, n1 = unpack_from_i_B(buf, p)
    p += 5
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        n1 -= 1
        if n1 * 11 > end - p:
            raise Invalid(f'{n1} elements announced, {end - p} bytes left')
        m.brokers = a2 = []
        for i3 in range(n1):
            e4 = s5 = new(C7)
            s5.node_id, n6 = unpack_from_i_B(buf, p)
            p += 5
            if n6 > 127:
                n6, p = uvarint(buf, p - 1)
            if n6 <= 0:
                raise Invalid(f'length {n6 - 1} of a field that is never null')
            else:
                q = p + n6 - 1
                if n6 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s5.host = str(buf[p:q], 'utf-8')
                p = q
            s5.port, n7 = unpack_from_i_B(buf, p)
            p += 5
            if n7 > 127:
                n7, p = uvarint(buf, p - 1)
            if n7 <= 0:
                s5.rack = None
            else:
                q = p + n7 - 1
                if n7 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s5.rack = str(buf[p:q], 'utf-8')
                p = q
            t8 = buf[p]
            p += 1
            if t8:
                p = skip_tags(buf, p - 1, end)
            a2.append(e4)
    n9 = buf[p]
    p += 1
    if n9 > 127:
        n9, p = uvarint(buf, p - 1)
    if n9 <= 0:
        m.cluster_id = None
    else:
        q = p + n9 - 1
        if n9 > 32768:
            raise Invalid(f'string of {q - p} bytes')
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.cluster_id = str(buf[p:q], 'utf-8')
        p = q
    m.controller_id, n10 = unpack_from_i_B(buf, p)
    p += 5
    if n10 > 127:
        n10, p = uvarint(buf, p - 1)
    if n10 <= 0:
        raise Invalid(f'length {n10 - 1} of a field that is never null')
    else:
        n10 -= 1
        if n10 * 26 > end - p:
            raise Invalid(f'{n10} elements announced, {end - p} bytes left')
        m.topics = a11 = []
        for i12 in range(n10):
            e13 = s14 = new(C9)
            s14.error_code, n15 = unpack_from_h_B(buf, p)
            p += 3
            if n15 > 127:
                n15, p = uvarint(buf, p - 1)
            if n15 <= 0:
                s14.name = None
            else:
                q = p + n15 - 1
                if n15 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s14.name = str(buf[p:q], 'utf-8')
                p = q
            s14.topic_id, s14.is_internal, n16 = unpack_from_16s_t_B(buf, p)
            p += 18
            if n16 > 127:
                n16, p = uvarint(buf, p - 1)
            if n16 <= 0:
                raise Invalid(f'length {n16 - 1} of a field that is never null')
            else:
                n16 -= 1
                if n16 * 18 > end - p:
                    raise Invalid(f'{n16} elements announced, {end - p} bytes left')
                s14.partitions = a17 = []
                for i18 in range(n16):
                    e19 = s20 = new(C12)
                    s20.error_code, s20.partition_index, s20.leader_id, s20.leader_epoch, n21 = unpack_from_h_i_i_i_B(buf, p)
                    p += 15
                    if n21 > 127:
                        n21, p = uvarint(buf, p - 1)
                    if n21 <= 0:
                        raise Invalid(f'length {n21 - 1} of a field that is never null')
                    else:
                        n21 -= 1
                        if n21 * 4 > end - p:
                            raise Invalid(f'{n21} elements announced, {end - p} bytes left')
                        s20.replica_nodes = list(unpack_array(f'>{n21}i', buf, p))
                        p += n21 * 4
                    n22 = buf[p]
                    p += 1
                    if n22 > 127:
                        n22, p = uvarint(buf, p - 1)
                    if n22 <= 0:
                        raise Invalid(f'length {n22 - 1} of a field that is never null')
                    else:
                        n22 -= 1
                        if n22 * 4 > end - p:
                            raise Invalid(f'{n22} elements announced, {end - p} bytes left')
                        s20.isr_nodes = list(unpack_array(f'>{n22}i', buf, p))
                        p += n22 * 4
                    n23 = buf[p]
                    p += 1
                    if n23 > 127:
                        n23, p = uvarint(buf, p - 1)
                    if n23 <= 0:
                        raise Invalid(f'length {n23 - 1} of a field that is never null')
                    else:
                        n23 -= 1
                        if n23 * 4 > end - p:
                            raise Invalid(f'{n23} elements announced, {end - p} bytes left')
                        s20.offline_replicas = list(unpack_array(f'>{n23}i', buf, p))
                        p += n23 * 4
                    t24 = buf[p]
                    p += 1
                    if t24:
                        p = skip_tags(buf, p - 1, end)
                    a17.append(e19)
            s14.topic_authorized_operations, t25 = unpack_from_i_B(buf, p)
            p += 5
            if t25:
                p = skip_tags(buf, p - 1, end)
            a11.append(e13)
    m.error_code, t26 = unpack_from_h_B(buf, p)
    p += 3
    if t26:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode MetadataResponse v13'] = run.__code__, {'C5': '', 'C7': 'MetadataResponseBroker', 'C9': 'MetadataResponseTopic', 'C12': 'MetadataResponsePartition'}

def run(m, out, parts):
    if m.cluster_authorized_operations != -2147483648:
        raise ValueError('version 13 has no such field')
    a1 = m.brokers
    n2 = len(a1)
    out += pack_i(m.throttle_time_ms)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    for e3 in a1:
        s4 = e3
        b5 = s4.host
        b5 = b5.encode()
        n6 = len(b5)
        if n6 > 32767:
            raise ValueError(f'string of {n6} bytes')
        out += pack_i(s4.node_id)
        if n6 < 127:
            out.append(n6 + 1)
        else:
            out += uvarint(n6 + 1)
        out += b5
        b7 = s4.rack
        if b7 is None:
            n8 = -1
            b7 = b''
        else:
            b7 = b7.encode()
            n8 = len(b7)
        if n8 > 32767:
            raise ValueError(f'string of {n8} bytes')
        out += pack_i(s4.port)
        if n8 < 127:
            out.append(n8 + 1)
        else:
            out += uvarint(n8 + 1)
        out += b7
        out += pack_x()
    b9 = m.cluster_id
    if b9 is None:
        n10 = -1
        b9 = b''
    else:
        b9 = b9.encode()
        n10 = len(b9)
    if n10 > 32767:
        raise ValueError(f'string of {n10} bytes')
    if n10 < 127:
        out.append(n10 + 1)
    else:
        out += uvarint(n10 + 1)
    out += b9
    a11 = m.topics
    n12 = len(a11)
    out += pack_i(m.controller_id)
    if n12 < 127:
        out.append(n12 + 1)
    else:
        out += uvarint(n12 + 1)
    for e13 in a11:
        s14 = e13
        b15 = s14.name
        if b15 is None:
            n16 = -1
            b15 = b''
        else:
            b15 = b15.encode()
            n16 = len(b15)
        if n16 > 32767:
            raise ValueError(f'string of {n16} bytes')
        out += pack_h(s14.error_code)
        if n16 < 127:
            out.append(n16 + 1)
        else:
            out += uvarint(n16 + 1)
        out += b15
        u17 = s14.topic_id
        if len(u17) != 16:
            raise ValueError(f'uuid of {len(u17)} bytes')
        a18 = s14.partitions
        n19 = len(a18)
        out += pack_16s_t(u17, s14.is_internal)
        if n19 < 127:
            out.append(n19 + 1)
        else:
            out += uvarint(n19 + 1)
        for e20 in a18:
            s21 = e20
            a22 = s21.replica_nodes
            n23 = len(a22)
            out += pack_h_i_i_i(s21.error_code, s21.partition_index, s21.leader_id, s21.leader_epoch)
            if n23 < 127:
                out.append(n23 + 1)
            else:
                out += uvarint(n23 + 1)
            out += pack_array(f'>{len(a22)}i', *a22)
            a24 = s21.isr_nodes
            n25 = len(a24)
            if n25 < 127:
                out.append(n25 + 1)
            else:
                out += uvarint(n25 + 1)
            out += pack_array(f'>{len(a24)}i', *a24)
            a26 = s21.offline_replicas
            n27 = len(a26)
            if n27 < 127:
                out.append(n27 + 1)
            else:
                out += uvarint(n27 + 1)
            out += pack_array(f'>{len(a26)}i', *a26)
            out += pack_x()
        out += pack_i_x(s14.topic_authorized_operations)
    out += pack_h_x(m.error_code)
    if out:
        parts.append(out)


FIRST_CODECS['encode MetadataResponse v13'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    n1 = buf[p]
    p += 1
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        m.transactional_id = None
    else:
        q = p + n1 - 1
        if n1 > 32768:
            raise Invalid(f'string of {q - p} bytes')
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.transactional_id = str(buf[p:q], 'utf-8')
        p = q
    m.acks, m.timeout_ms, n2 = unpack_from_h_i_B(buf, p)
    p += 7
    if n2 > 127:
        n2, p = uvarint(buf, p - 1)
    if n2 <= 0:
        raise Invalid(f'length {n2 - 1} of a field that is never null')
    else:
        n2 -= 1
        if n2 * 3 > end - p:
            raise Invalid(f'{n2} elements announced, {end - p} bytes left')
        m.topic_data = a3 = []
        for i4 in range(n2):
            e5 = s6 = new(C8)
            s6.topic_id = b'\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00'
            n7 = buf[p]
            p += 1
            if n7 > 127:
                n7, p = uvarint(buf, p - 1)
            if n7 <= 0:
                raise Invalid(f'length {n7 - 1} of a field that is never null')
            else:
                q = p + n7 - 1
                if n7 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s6.name = str(buf[p:q], 'utf-8')
                p = q
            n8 = buf[p]
            p += 1
            if n8 > 127:
                n8, p = uvarint(buf, p - 1)
            if n8 <= 0:
                raise Invalid(f'length {n8 - 1} of a field that is never null')
            else:
                n8 -= 1
                if n8 * 6 > end - p:
                    raise Invalid(f'{n8} elements announced, {end - p} bytes left')
                s6.partition_data = a9 = []
                for i10 in range(n8):
                    e11 = s12 = new(C9)
                    s12.index, n13 = unpack_from_i_B(buf, p)
                    p += 5
                    if n13 > 127:
                        n13, p = uvarint(buf, p - 1)
                    if n13 <= 0:
                        s12.records = None
                    else:
                        q = p + n13 - 1
                        if q > end:
                            raise Invalid(f'{q - p} bytes announced, {end - p} left')
                        s12.records = buf[p:q]
                        p = q
                    t14 = buf[p]
                    p += 1
                    if t14:
                        p = skip_tags(buf, p - 1, end)
                    a9.append(e11)
            t15 = buf[p]
            p += 1
            if t15:
                p = skip_tags(buf, p - 1, end)
            a3.append(e5)
    t16 = buf[p]
    p += 1
    if t16:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode ProduceRequest v10'] = run.__code__, {'C5': '', 'C8': 'TopicProduceData', 'C9': 'PartitionProduceData'}

def run(m, out, parts):
    b1 = m.transactional_id
    if b1 is None:
        n2 = -1
        b1 = b''
    else:
        b1 = b1.encode()
        n2 = len(b1)
    if n2 > 32767:
        raise ValueError(f'string of {n2} bytes')
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    out += b1
    a3 = m.topic_data
    n4 = len(a3)
    out += pack_h_i(m.acks, m.timeout_ms)
    if n4 < 127:
        out.append(n4 + 1)
    else:
        out += uvarint(n4 + 1)
    for e5 in a3:
        s6 = e5
        b7 = s6.name
        b7 = b7.encode()
        n8 = len(b7)
        if n8 > 32767:
            raise ValueError(f'string of {n8} bytes')
        if n8 < 127:
            out.append(n8 + 1)
        else:
            out += uvarint(n8 + 1)
        out += b7
        a9 = s6.partition_data
        n10 = len(a9)
        if n10 < 127:
            out.append(n10 + 1)
        else:
            out += uvarint(n10 + 1)
        for e11 in a9:
            s12 = e11
            b13 = s12.records
            if b13 is None:
                n14 = -1
                b13 = b''
            else:
                n14 = len(b13)
            out += pack_i(s12.index)
            if n14 < 127:
                out.append(n14 + 1)
            else:
                out += uvarint(n14 + 1)
            if n14 > 0:
                parts.append(out)
                parts.append(b13)
                out = bytearray()
            out += pack_x()
        out += pack_x()
    out += pack_x()
    if out:
        parts.append(out)


FIRST_CODECS['encode ProduceRequest v10'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.node_endpoints = []
    n1 = buf[p]
    p += 1
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        n1 -= 1
        if n1 * 3 > end - p:
            raise Invalid(f'{n1} elements announced, {end - p} bytes left')
        m.responses = a2 = []
        for i3 in range(n1):
            e4 = s5 = new(C7)
            s5.topic_id = b'\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00'
            n6 = buf[p]
            p += 1
            if n6 > 127:
                n6, p = uvarint(buf, p - 1)
            if n6 <= 0:
                raise Invalid(f'length {n6 - 1} of a field that is never null')
            else:
                q = p + n6 - 1
                if n6 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s5.name = str(buf[p:q], 'utf-8')
                p = q
            n7 = buf[p]
            p += 1
            if n7 > 127:
                n7, p = uvarint(buf, p - 1)
            if n7 <= 0:
                raise Invalid(f'length {n7 - 1} of a field that is never null')
            else:
                n7 -= 1
                if n7 * 33 > end - p:
                    raise Invalid(f'{n7} elements announced, {end - p} bytes left')
                s5.partition_responses = a8 = []
                for i9 in range(n7):
                    e10 = s11 = new(C8)
                    s11.current_leader = s12 = new(C9)
                    s12.leader_id = -1
                    s12.leader_epoch = -1
                    s11.index, s11.error_code, s11.base_offset, s11.log_append_time_ms, s11.log_start_offset, n13 = unpack_from_i_h_q_q_q_B(buf, p)
                    p += 31
                    if n13 > 127:
                        n13, p = uvarint(buf, p - 1)
                    if n13 <= 0:
                        raise Invalid(f'length {n13 - 1} of a field that is never null')
                    else:
                        n13 -= 1
                        if n13 * 6 > end - p:
                            raise Invalid(f'{n13} elements announced, {end - p} bytes left')
                        s11.record_errors = a14 = []
                        for i15 in range(n13):
                            e16 = s17 = new(C11)
                            s17.batch_index, n18 = unpack_from_i_B(buf, p)
                            p += 5
                            if n18 > 127:
                                n18, p = uvarint(buf, p - 1)
                            if n18 <= 0:
                                s17.batch_index_error_message = None
                            else:
                                q = p + n18 - 1
                                if n18 > 32768:
                                    raise Invalid(f'string of {q - p} bytes')
                                if q > end:
                                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                                s17.batch_index_error_message = str(buf[p:q], 'utf-8')
                                p = q
                            t19 = buf[p]
                            p += 1
                            if t19:
                                p = skip_tags(buf, p - 1, end)
                            a14.append(e16)
                    n20 = buf[p]
                    p += 1
                    if n20 > 127:
                        n20, p = uvarint(buf, p - 1)
                    if n20 <= 0:
                        s11.error_message = None
                    else:
                        q = p + n20 - 1
                        if n20 > 32768:
                            raise Invalid(f'string of {q - p} bytes')
                        if q > end:
                            raise Invalid(f'{q - p} bytes announced, {end - p} left')
                        s11.error_message = str(buf[p:q], 'utf-8')
                        p = q
                    t21 = buf[p]
                    p += 1
                    if t21:
                        t21, p = uvarint(buf, p - 1)
                        if t21 < 0:
                            raise Invalid(f'{t21} tagged fields')
                        for _ in range(t21):
                            k22, p = uvarint(buf, p)
                            z23, p = uvarint(buf, p)
                            q24 = p + z23
                            if z23 < 0 or q24 > end:
                                raise Invalid(f'tagged field of {z23} bytes with {end - p} left')
                            if k22 == 0:
                                s11.current_leader = s25 = new(C9)
                                s25.leader_id, s25.leader_epoch, t26 = unpack_from_i_i_B(buf, p)
                                p += 9
                                if t26:
                                    p = skip_tags(buf, p - 1, end)
                            else:
                                p = q24
                            if p != q24:
                                raise Invalid(f'tagged field {k22} ends at {p}, not at {q24}')
                    a8.append(e10)
            t27 = buf[p]
            p += 1
            if t27:
                p = skip_tags(buf, p - 1, end)
            a2.append(e4)
    m.throttle_time_ms, t28 = unpack_from_i_B(buf, p)
    p += 5
    if t28:
        t28, p = uvarint(buf, p - 1)
        if t28 < 0:
            raise Invalid(f'{t28} tagged fields')
        for _ in range(t28):
            k29, p = uvarint(buf, p)
            z30, p = uvarint(buf, p)
            q31 = p + z30
            if z30 < 0 or q31 > end:
                raise Invalid(f'tagged field of {z30} bytes with {end - p} left')
            if k29 == 0:
                n32 = buf[p]
                p += 1
                if n32 > 127:
                    n32, p = uvarint(buf, p - 1)
                if n32 <= 0:
                    raise Invalid(f'length {n32 - 1} of a field that is never null')
                else:
                    n32 -= 1
                    if n32 * 11 > end - p:
                        raise Invalid(f'{n32} elements announced, {end - p} bytes left')
                    m.node_endpoints = a33 = []
                    for i34 in range(n32):
                        e35 = s36 = new(C14)
                        s36.node_id, n37 = unpack_from_i_B(buf, p)
                        p += 5
                        if n37 > 127:
                            n37, p = uvarint(buf, p - 1)
                        if n37 <= 0:
                            raise Invalid(f'length {n37 - 1} of a field that is never null')
                        else:
                            q = p + n37 - 1
                            if n37 > 32768:
                                raise Invalid(f'string of {q - p} bytes')
                            if q > end:
                                raise Invalid(f'{q - p} bytes announced, {end - p} left')
                            s36.host = str(buf[p:q], 'utf-8')
                            p = q
                        s36.port, n38 = unpack_from_i_B(buf, p)
                        p += 5
                        if n38 > 127:
                            n38, p = uvarint(buf, p - 1)
                        if n38 <= 0:
                            s36.rack = None
                        else:
                            q = p + n38 - 1
                            if n38 > 32768:
                                raise Invalid(f'string of {q - p} bytes')
                            if q > end:
                                raise Invalid(f'{q - p} bytes announced, {end - p} left')
                            s36.rack = str(buf[p:q], 'utf-8')
                            p = q
                        t39 = buf[p]
                        p += 1
                        if t39:
                            p = skip_tags(buf, p - 1, end)
                        a33.append(e35)
            else:
                p = q31
            if p != q31:
                raise Invalid(f'tagged field {k29} ends at {p}, not at {q31}')
    return m, p


FIRST_CODECS['decode ProduceResponse v10'] = run.__code__, {'C5': '', 'C7': 'TopicProduceResponse', 'C8': 'PartitionProduceResponse', 'C9': 'LeaderIdAndEpoch', 'C11': 'BatchIndexAndErrorMessage', 'C14': 'NodeEndpoint'}

def run(m, out, parts):
    a1 = m.responses
    n2 = len(a1)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    for e3 in a1:
        s4 = e3
        b5 = s4.name
        b5 = b5.encode()
        n6 = len(b5)
        if n6 > 32767:
            raise ValueError(f'string of {n6} bytes')
        if n6 < 127:
            out.append(n6 + 1)
        else:
            out += uvarint(n6 + 1)
        out += b5
        a7 = s4.partition_responses
        n8 = len(a7)
        if n8 < 127:
            out.append(n8 + 1)
        else:
            out += uvarint(n8 + 1)
        for e9 in a7:
            s10 = e9
            a11 = s10.record_errors
            n12 = len(a11)
            out += pack_i_h_q_q_q(s10.index, s10.error_code, s10.base_offset, s10.log_append_time_ms, s10.log_start_offset)
            if n12 < 127:
                out.append(n12 + 1)
            else:
                out += uvarint(n12 + 1)
            for e13 in a11:
                s14 = e13
                b15 = s14.batch_index_error_message
                if b15 is None:
                    n16 = -1
                    b15 = b''
                else:
                    b15 = b15.encode()
                    n16 = len(b15)
                if n16 > 32767:
                    raise ValueError(f'string of {n16} bytes')
                out += pack_i(s14.batch_index)
                if n16 < 127:
                    out.append(n16 + 1)
                else:
                    out += uvarint(n16 + 1)
                out += b15
                out += pack_x()
            b17 = s10.error_message
            if b17 is None:
                n18 = -1
                b17 = b''
            else:
                b17 = b17.encode()
                n18 = len(b17)
            if n18 > 32767:
                raise ValueError(f'string of {n18} bytes')
            if n18 < 127:
                out.append(n18 + 1)
            else:
                out += uvarint(n18 + 1)
            out += b17
            t19 = (s10.current_leader is None or s10.current_leader.leader_id != -1 or s10.current_leader.leader_epoch != -1)
            if t19:
                out += uvarint(t19)
                if t19:
                    o20 = bytearray()
                    s21 = s10.current_leader
                    o20 += pack_i_i_x(s21.leader_id, s21.leader_epoch)
                    out += uvarint(0)
                    out += uvarint(len(o20))
                    out += o20
            else:
                out.append(0)
        out += pack_x()
    out += pack_i(m.throttle_time_ms)
    t22 = (m.node_endpoints is None or len(m.node_endpoints) != 0)
    if t22:
        out += uvarint(t22)
        if t22:
            o23 = bytearray()
            a24 = m.node_endpoints
            n25 = len(a24)
            if n25 < 127:
                o23.append(n25 + 1)
            else:
                o23 += uvarint(n25 + 1)
            for e26 in a24:
                s27 = e26
                b28 = s27.host
                b28 = b28.encode()
                n29 = len(b28)
                if n29 > 32767:
                    raise ValueError(f'string of {n29} bytes')
                o23 += pack_i(s27.node_id)
                if n29 < 127:
                    o23.append(n29 + 1)
                else:
                    o23 += uvarint(n29 + 1)
                o23 += b28
                b30 = s27.rack
                if b30 is None:
                    n31 = -1
                    b30 = b''
                else:
                    b30 = b30.encode()
                    n31 = len(b30)
                if n31 > 32767:
                    raise ValueError(f'string of {n31} bytes')
                o23 += pack_i(s27.port)
                if n31 < 127:
                    o23.append(n31 + 1)
                else:
                    o23 += uvarint(n31 + 1)
                o23 += b30
                o23 += pack_x()
            out += uvarint(0)
            out += uvarint(len(o23))
            out += o23
    else:
        out.append(0)
    if out:
        parts.append(out)


FIRST_CODECS['encode ProduceResponse v10'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    n1 = buf[p]
    p += 1
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        m.transactional_id = None
    else:
        q = p + n1 - 1
        if n1 > 32768:
            raise Invalid(f'string of {q - p} bytes')
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.transactional_id = str(buf[p:q], 'utf-8')
        p = q
    m.acks, m.timeout_ms, n2 = unpack_from_h_i_B(buf, p)
    p += 7
    if n2 > 127:
        n2, p = uvarint(buf, p - 1)
    if n2 <= 0:
        raise Invalid(f'length {n2 - 1} of a field that is never null')
    else:
        n2 -= 1
        if n2 * 18 > end - p:
            raise Invalid(f'{n2} elements announced, {end - p} bytes left')
        m.topic_data = a3 = []
        for i4 in range(n2):
            e5 = s6 = new(C8)
            s6.name = ''
            s6.topic_id, n7 = unpack_from_16s_B(buf, p)
            p += 17
            if n7 > 127:
                n7, p = uvarint(buf, p - 1)
            if n7 <= 0:
                raise Invalid(f'length {n7 - 1} of a field that is never null')
            else:
                n7 -= 1
                if n7 * 6 > end - p:
                    raise Invalid(f'{n7} elements announced, {end - p} bytes left')
                s6.partition_data = a8 = []
                for i9 in range(n7):
                    e10 = s11 = new(C10)
                    s11.index, n12 = unpack_from_i_B(buf, p)
                    p += 5
                    if n12 > 127:
                        n12, p = uvarint(buf, p - 1)
                    if n12 <= 0:
                        s11.records = None
                    else:
                        q = p + n12 - 1
                        if q > end:
                            raise Invalid(f'{q - p} bytes announced, {end - p} left')
                        s11.records = buf[p:q]
                        p = q
                    t13 = buf[p]
                    p += 1
                    if t13:
                        p = skip_tags(buf, p - 1, end)
                    a8.append(e10)
            t14 = buf[p]
            p += 1
            if t14:
                p = skip_tags(buf, p - 1, end)
            a3.append(e5)
    t15 = buf[p]
    p += 1
    if t15:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode ProduceRequest v13'] = run.__code__, {'C5': '', 'C8': 'TopicProduceData', 'C10': 'PartitionProduceData'}

def run(m, out, parts):
    b1 = m.transactional_id
    if b1 is None:
        n2 = -1
        b1 = b''
    else:
        b1 = b1.encode()
        n2 = len(b1)
    if n2 > 32767:
        raise ValueError(f'string of {n2} bytes')
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    out += b1
    a3 = m.topic_data
    n4 = len(a3)
    out += pack_h_i(m.acks, m.timeout_ms)
    if n4 < 127:
        out.append(n4 + 1)
    else:
        out += uvarint(n4 + 1)
    for e5 in a3:
        s6 = e5
        u7 = s6.topic_id
        if len(u7) != 16:
            raise ValueError(f'uuid of {len(u7)} bytes')
        a8 = s6.partition_data
        n9 = len(a8)
        out += pack_16s(u7)
        if n9 < 127:
            out.append(n9 + 1)
        else:
            out += uvarint(n9 + 1)
        for e10 in a8:
            s11 = e10
            b12 = s11.records
            if b12 is None:
                n13 = -1
                b12 = b''
            else:
                n13 = len(b12)
            out += pack_i(s11.index)
            if n13 < 127:
                out.append(n13 + 1)
            else:
                out += uvarint(n13 + 1)
            if n13 > 0:
                parts.append(out)
                parts.append(b12)
                out = bytearray()
            out += pack_x()
        out += pack_x()
    out += pack_x()
    if out:
        parts.append(out)


FIRST_CODECS['encode ProduceRequest v13'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.node_endpoints = []
    n1 = buf[p]
    p += 1
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        n1 -= 1
        if n1 * 18 > end - p:
            raise Invalid(f'{n1} elements announced, {end - p} bytes left')
        m.responses = a2 = []
        for i3 in range(n1):
            e4 = s5 = new(C7)
            s5.name = ''
            s5.topic_id, n6 = unpack_from_16s_B(buf, p)
            p += 17
            if n6 > 127:
                n6, p = uvarint(buf, p - 1)
            if n6 <= 0:
                raise Invalid(f'length {n6 - 1} of a field that is never null')
            else:
                n6 -= 1
                if n6 * 33 > end - p:
                    raise Invalid(f'{n6} elements announced, {end - p} bytes left')
                s5.partition_responses = a7 = []
                for i8 in range(n6):
                    e9 = s10 = new(C9)
                    s10.current_leader = s11 = new(C10)
                    s11.leader_id = -1
                    s11.leader_epoch = -1
                    s10.index, s10.error_code, s10.base_offset, s10.log_append_time_ms, s10.log_start_offset, n12 = unpack_from_i_h_q_q_q_B(buf, p)
                    p += 31
                    if n12 > 127:
                        n12, p = uvarint(buf, p - 1)
                    if n12 <= 0:
                        raise Invalid(f'length {n12 - 1} of a field that is never null')
                    else:
                        n12 -= 1
                        if n12 * 6 > end - p:
                            raise Invalid(f'{n12} elements announced, {end - p} bytes left')
                        s10.record_errors = a13 = []
                        for i14 in range(n12):
                            e15 = s16 = new(C12)
                            s16.batch_index, n17 = unpack_from_i_B(buf, p)
                            p += 5
                            if n17 > 127:
                                n17, p = uvarint(buf, p - 1)
                            if n17 <= 0:
                                s16.batch_index_error_message = None
                            else:
                                q = p + n17 - 1
                                if n17 > 32768:
                                    raise Invalid(f'string of {q - p} bytes')
                                if q > end:
                                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                                s16.batch_index_error_message = str(buf[p:q], 'utf-8')
                                p = q
                            t18 = buf[p]
                            p += 1
                            if t18:
                                p = skip_tags(buf, p - 1, end)
                            a13.append(e15)
                    n19 = buf[p]
                    p += 1
                    if n19 > 127:
                        n19, p = uvarint(buf, p - 1)
                    if n19 <= 0:
                        s10.error_message = None
                    else:
                        q = p + n19 - 1
                        if n19 > 32768:
                            raise Invalid(f'string of {q - p} bytes')
                        if q > end:
                            raise Invalid(f'{q - p} bytes announced, {end - p} left')
                        s10.error_message = str(buf[p:q], 'utf-8')
                        p = q
                    t20 = buf[p]
                    p += 1
                    if t20:
                        t20, p = uvarint(buf, p - 1)
                        if t20 < 0:
                            raise Invalid(f'{t20} tagged fields')
                        for _ in range(t20):
                            k21, p = uvarint(buf, p)
                            z22, p = uvarint(buf, p)
                            q23 = p + z22
                            if z22 < 0 or q23 > end:
                                raise Invalid(f'tagged field of {z22} bytes with {end - p} left')
                            if k21 == 0:
                                s10.current_leader = s24 = new(C10)
                                s24.leader_id, s24.leader_epoch, t25 = unpack_from_i_i_B(buf, p)
                                p += 9
                                if t25:
                                    p = skip_tags(buf, p - 1, end)
                            else:
                                p = q23
                            if p != q23:
                                raise Invalid(f'tagged field {k21} ends at {p}, not at {q23}')
                    a7.append(e9)
            t26 = buf[p]
            p += 1
            if t26:
                p = skip_tags(buf, p - 1, end)
            a2.append(e4)
    m.throttle_time_ms, t27 = unpack_from_i_B(buf, p)
    p += 5
    if t27:
        t27, p = uvarint(buf, p - 1)
        if t27 < 0:
            raise Invalid(f'{t27} tagged fields')
        for _ in range(t27):
            k28, p = uvarint(buf, p)
            z29, p = uvarint(buf, p)
            q30 = p + z29
            if z29 < 0 or q30 > end:
                raise Invalid(f'tagged field of {z29} bytes with {end - p} left')
            if k28 == 0:
                n31 = buf[p]
                p += 1
                if n31 > 127:
                    n31, p = uvarint(buf, p - 1)
                if n31 <= 0:
                    raise Invalid(f'length {n31 - 1} of a field that is never null')
                else:
                    n31 -= 1
                    if n31 * 11 > end - p:
                        raise Invalid(f'{n31} elements announced, {end - p} bytes left')
                    m.node_endpoints = a32 = []
                    for i33 in range(n31):
                        e34 = s35 = new(C15)
                        s35.node_id, n36 = unpack_from_i_B(buf, p)
                        p += 5
                        if n36 > 127:
                            n36, p = uvarint(buf, p - 1)
                        if n36 <= 0:
                            raise Invalid(f'length {n36 - 1} of a field that is never null')
                        else:
                            q = p + n36 - 1
                            if n36 > 32768:
                                raise Invalid(f'string of {q - p} bytes')
                            if q > end:
                                raise Invalid(f'{q - p} bytes announced, {end - p} left')
                            s35.host = str(buf[p:q], 'utf-8')
                            p = q
                        s35.port, n37 = unpack_from_i_B(buf, p)
                        p += 5
                        if n37 > 127:
                            n37, p = uvarint(buf, p - 1)
                        if n37 <= 0:
                            s35.rack = None
                        else:
                            q = p + n37 - 1
                            if n37 > 32768:
                                raise Invalid(f'string of {q - p} bytes')
                            if q > end:
                                raise Invalid(f'{q - p} bytes announced, {end - p} left')
                            s35.rack = str(buf[p:q], 'utf-8')
                            p = q
                        t38 = buf[p]
                        p += 1
                        if t38:
                            p = skip_tags(buf, p - 1, end)
                        a32.append(e34)
            else:
                p = q30
            if p != q30:
                raise Invalid(f'tagged field {k28} ends at {p}, not at {q30}')
    return m, p


FIRST_CODECS['decode ProduceResponse v13'] = run.__code__, {'C5': '', 'C7': 'TopicProduceResponse', 'C9': 'PartitionProduceResponse', 'C10': 'LeaderIdAndEpoch', 'C12': 'BatchIndexAndErrorMessage', 'C15': 'NodeEndpoint'}

def run(m, out, parts):
    a1 = m.responses
    n2 = len(a1)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    for e3 in a1:
        s4 = e3
        u5 = s4.topic_id
        if len(u5) != 16:
            raise ValueError(f'uuid of {len(u5)} bytes')
        a6 = s4.partition_responses
        n7 = len(a6)
        out += pack_16s(u5)
        if n7 < 127:
            out.append(n7 + 1)
        else:
            out += uvarint(n7 + 1)
        for e8 in a6:
            s9 = e8
            a10 = s9.record_errors
            n11 = len(a10)
            out += pack_i_h_q_q_q(s9.index, s9.error_code, s9.base_offset, s9.log_append_time_ms, s9.log_start_offset)
            if n11 < 127:
                out.append(n11 + 1)
            else:
                out += uvarint(n11 + 1)
            for e12 in a10:
                s13 = e12
                b14 = s13.batch_index_error_message
                if b14 is None:
                    n15 = -1
                    b14 = b''
                else:
                    b14 = b14.encode()
                    n15 = len(b14)
                if n15 > 32767:
                    raise ValueError(f'string of {n15} bytes')
                out += pack_i(s13.batch_index)
                if n15 < 127:
                    out.append(n15 + 1)
                else:
                    out += uvarint(n15 + 1)
                out += b14
                out += pack_x()
            b16 = s9.error_message
            if b16 is None:
                n17 = -1
                b16 = b''
            else:
                b16 = b16.encode()
                n17 = len(b16)
            if n17 > 32767:
                raise ValueError(f'string of {n17} bytes')
            if n17 < 127:
                out.append(n17 + 1)
            else:
                out += uvarint(n17 + 1)
            out += b16
            t18 = (s9.current_leader is None or s9.current_leader.leader_id != -1 or s9.current_leader.leader_epoch != -1)
            if t18:
                out += uvarint(t18)
                if t18:
                    o19 = bytearray()
                    s20 = s9.current_leader
                    o19 += pack_i_i_x(s20.leader_id, s20.leader_epoch)
                    out += uvarint(0)
                    out += uvarint(len(o19))
                    out += o19
            else:
                out.append(0)
        out += pack_x()
    out += pack_i(m.throttle_time_ms)
    t21 = (m.node_endpoints is None or len(m.node_endpoints) != 0)
    if t21:
        out += uvarint(t21)
        if t21:
            o22 = bytearray()
            a23 = m.node_endpoints
            n24 = len(a23)
            if n24 < 127:
                o22.append(n24 + 1)
            else:
                o22 += uvarint(n24 + 1)
            for e25 in a23:
                s26 = e25
                b27 = s26.host
                b27 = b27.encode()
                n28 = len(b27)
                if n28 > 32767:
                    raise ValueError(f'string of {n28} bytes')
                o22 += pack_i(s26.node_id)
                if n28 < 127:
                    o22.append(n28 + 1)
                else:
                    o22 += uvarint(n28 + 1)
                o22 += b27
                b29 = s26.rack
                if b29 is None:
                    n30 = -1
                    b29 = b''
                else:
                    b29 = b29.encode()
                    n30 = len(b29)
                if n30 > 32767:
                    raise ValueError(f'string of {n30} bytes')
                o22 += pack_i(s26.port)
                if n30 < 127:
                    o22.append(n30 + 1)
                else:
                    o22 += uvarint(n30 + 1)
                o22 += b29
                o22 += pack_x()
            out += uvarint(0)
            out += uvarint(len(o22))
            out += o22
    else:
        out.append(0)
    if out:
        parts.append(out)


FIRST_CODECS['encode ProduceResponse v13'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.version, t1 = unpack_from_h_B(buf, p)
    p += 3
    if t1:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode SnapshotFooterRecord v0'] = run.__code__, {'C5': ''}

def run(m, out, parts):
    out += pack_h_x(m.version)
    if out:
        parts.append(out)


FIRST_CODECS['encode SnapshotFooterRecord v0'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.version, m.last_contained_log_timestamp, t1 = unpack_from_h_q_B(buf, p)
    p += 11
    if t1:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode SnapshotHeaderRecord v0'] = run.__code__, {'C5': ''}

def run(m, out, parts):
    out += pack_h_q_x(m.version, m.last_contained_log_timestamp)
    if out:
        parts.append(out)


FIRST_CODECS['encode SnapshotHeaderRecord v0'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    n1 = buf[p]
    p += 1
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        m.cluster_id = None
    else:
        q = p + n1 - 1
        if n1 > 32768:
            raise Invalid(f'string of {q - p} bytes')
        if q > end:
            raise Invalid(f'{q - p} bytes announced, {end - p} left')
        m.cluster_id = str(buf[p:q], 'utf-8')
        p = q
    m.voter_id, n2 = unpack_from_i_B(buf, p)
    p += 5
    if n2 > 127:
        n2, p = uvarint(buf, p - 1)
    if n2 <= 0:
        raise Invalid(f'length {n2 - 1} of a field that is never null')
    else:
        n2 -= 1
        if n2 * 3 > end - p:
            raise Invalid(f'{n2} elements announced, {end - p} bytes left')
        m.topics = a3 = []
        for i4 in range(n2):
            e5 = s6 = new(C8)
            n7 = buf[p]
            p += 1
            if n7 > 127:
                n7, p = uvarint(buf, p - 1)
            if n7 <= 0:
                raise Invalid(f'length {n7 - 1} of a field that is never null')
            else:
                q = p + n7 - 1
                if n7 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s6.topic_name = str(buf[p:q], 'utf-8')
                p = q
            n8 = buf[p]
            p += 1
            if n8 > 127:
                n8, p = uvarint(buf, p - 1)
            if n8 <= 0:
                raise Invalid(f'length {n8 - 1} of a field that is never null')
            else:
                n8 -= 1
                if n8 * 58 > end - p:
                    raise Invalid(f'{n8} elements announced, {end - p} bytes left')
                s6.partitions = a9 = []
                for i10 in range(n8):
                    e11 = s12 = new(C9)
                    s12.partition_index, s12.replica_epoch, s12.replica_id, s12.replica_directory_id, s12.voter_directory_id, s12.last_offset_epoch, s12.last_offset, s12.pre_vote, t13 = unpack_from_i_i_i_16s_16s_i_q_t_B(buf, p)
                    p += 58
                    if t13:
                        p = skip_tags(buf, p - 1, end)
                    a9.append(e11)
            t14 = buf[p]
            p += 1
            if t14:
                p = skip_tags(buf, p - 1, end)
            a3.append(e5)
    t15 = buf[p]
    p += 1
    if t15:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode VoteRequest v2'] = run.__code__, {'C5': '', 'C8': 'TopicData', 'C9': 'PartitionData'}

def run(m, out, parts):
    b1 = m.cluster_id
    if b1 is None:
        n2 = -1
        b1 = b''
    else:
        b1 = b1.encode()
        n2 = len(b1)
    if n2 > 32767:
        raise ValueError(f'string of {n2} bytes')
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    out += b1
    a3 = m.topics
    n4 = len(a3)
    out += pack_i(m.voter_id)
    if n4 < 127:
        out.append(n4 + 1)
    else:
        out += uvarint(n4 + 1)
    for e5 in a3:
        s6 = e5
        b7 = s6.topic_name
        b7 = b7.encode()
        n8 = len(b7)
        if n8 > 32767:
            raise ValueError(f'string of {n8} bytes')
        if n8 < 127:
            out.append(n8 + 1)
        else:
            out += uvarint(n8 + 1)
        out += b7
        a9 = s6.partitions
        n10 = len(a9)
        if n10 < 127:
            out.append(n10 + 1)
        else:
            out += uvarint(n10 + 1)
        for e11 in a9:
            s12 = e11
            u13 = s12.replica_directory_id
            if len(u13) != 16:
                raise ValueError(f'uuid of {len(u13)} bytes')
            u14 = s12.voter_directory_id
            if len(u14) != 16:
                raise ValueError(f'uuid of {len(u14)} bytes')
            out += pack_i_i_i_16s_16s_i_q_t_x(s12.partition_index, s12.replica_epoch, s12.replica_id, u13, u14, s12.last_offset_epoch, s12.last_offset, s12.pre_vote)
        out += pack_x()
    out += pack_x()
    if out:
        parts.append(out)


FIRST_CODECS['encode VoteRequest v2'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.node_endpoints = []
    m.error_code, n1 = unpack_from_h_B(buf, p)
    p += 3
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        n1 -= 1
        if n1 * 3 > end - p:
            raise Invalid(f'{n1} elements announced, {end - p} bytes left')
        m.topics = a2 = []
        for i3 in range(n1):
            e4 = s5 = new(C7)
            n6 = buf[p]
            p += 1
            if n6 > 127:
                n6, p = uvarint(buf, p - 1)
            if n6 <= 0:
                raise Invalid(f'length {n6 - 1} of a field that is never null')
            else:
                q = p + n6 - 1
                if n6 > 32768:
                    raise Invalid(f'string of {q - p} bytes')
                if q > end:
                    raise Invalid(f'{q - p} bytes announced, {end - p} left')
                s5.topic_name = str(buf[p:q], 'utf-8')
                p = q
            n7 = buf[p]
            p += 1
            if n7 > 127:
                n7, p = uvarint(buf, p - 1)
            if n7 <= 0:
                raise Invalid(f'length {n7 - 1} of a field that is never null')
            else:
                n7 -= 1
                if n7 * 16 > end - p:
                    raise Invalid(f'{n7} elements announced, {end - p} bytes left')
                s5.partitions = a8 = []
                for i9 in range(n7):
                    e10 = s11 = new(C9)
                    s11.partition_index, s11.error_code, s11.leader_id, s11.leader_epoch, s11.vote_granted, t12 = unpack_from_i_h_i_i_t_B(buf, p)
                    p += 16
                    if t12:
                        p = skip_tags(buf, p - 1, end)
                    a8.append(e10)
            t13 = buf[p]
            p += 1
            if t13:
                p = skip_tags(buf, p - 1, end)
            a2.append(e4)
    t14 = buf[p]
    p += 1
    if t14:
        t14, p = uvarint(buf, p - 1)
        if t14 < 0:
            raise Invalid(f'{t14} tagged fields')
        for _ in range(t14):
            k15, p = uvarint(buf, p)
            z16, p = uvarint(buf, p)
            q17 = p + z16
            if z16 < 0 or q17 > end:
                raise Invalid(f'tagged field of {z16} bytes with {end - p} left')
            if k15 == 0:
                n18 = buf[p]
                p += 1
                if n18 > 127:
                    n18, p = uvarint(buf, p - 1)
                if n18 <= 0:
                    raise Invalid(f'length {n18 - 1} of a field that is never null')
                else:
                    n18 -= 1
                    if n18 * 8 > end - p:
                        raise Invalid(f'{n18} elements announced, {end - p} bytes left')
                    m.node_endpoints = a19 = []
                    for i20 in range(n18):
                        e21 = s22 = new(C11)
                        s22.node_id, n23 = unpack_from_i_B(buf, p)
                        p += 5
                        if n23 > 127:
                            n23, p = uvarint(buf, p - 1)
                        if n23 <= 0:
                            raise Invalid(f'length {n23 - 1} of a field that is never null')
                        else:
                            q = p + n23 - 1
                            if n23 > 32768:
                                raise Invalid(f'string of {q - p} bytes')
                            if q > end:
                                raise Invalid(f'{q - p} bytes announced, {end - p} left')
                            s22.host = str(buf[p:q], 'utf-8')
                            p = q
                        s22.port, t24 = unpack_from_H_B(buf, p)
                        p += 3
                        if t24:
                            p = skip_tags(buf, p - 1, end)
                        a19.append(e21)
            else:
                p = q17
            if p != q17:
                raise Invalid(f'tagged field {k15} ends at {p}, not at {q17}')
    return m, p


FIRST_CODECS['decode VoteResponse v2'] = run.__code__, {'C5': '', 'C7': 'TopicData', 'C9': 'PartitionData', 'C11': 'NodeEndpoint'}

def run(m, out, parts):
    a1 = m.topics
    n2 = len(a1)
    out += pack_h(m.error_code)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    for e3 in a1:
        s4 = e3
        b5 = s4.topic_name
        b5 = b5.encode()
        n6 = len(b5)
        if n6 > 32767:
            raise ValueError(f'string of {n6} bytes')
        if n6 < 127:
            out.append(n6 + 1)
        else:
            out += uvarint(n6 + 1)
        out += b5
        a7 = s4.partitions
        n8 = len(a7)
        if n8 < 127:
            out.append(n8 + 1)
        else:
            out += uvarint(n8 + 1)
        for e9 in a7:
            s10 = e9
            out += pack_i_h_i_i_t_x(s10.partition_index, s10.error_code, s10.leader_id, s10.leader_epoch, s10.vote_granted)
        out += pack_x()
    t11 = (m.node_endpoints is None or len(m.node_endpoints) != 0)
    if t11:
        out += uvarint(t11)
        if t11:
            o12 = bytearray()
            a13 = m.node_endpoints
            n14 = len(a13)
            if n14 < 127:
                o12.append(n14 + 1)
            else:
                o12 += uvarint(n14 + 1)
            for e15 in a13:
                s16 = e15
                b17 = s16.host
                b17 = b17.encode()
                n18 = len(b17)
                if n18 > 32767:
                    raise ValueError(f'string of {n18} bytes')
                o12 += pack_i(s16.node_id)
                if n18 < 127:
                    o12.append(n18 + 1)
                else:
                    o12 += uvarint(n18 + 1)
                o12 += b17
                o12 += pack_H_x(s16.port)
            out += uvarint(0)
            out += uvarint(len(o12))
            out += o12
    else:
        out.append(0)
    if out:
        parts.append(out)


FIRST_CODECS['encode VoteResponse v2'] = run.__code__, {}

def run(buf, p, end):
    m = new(C5)
    m.version, n1 = unpack_from_h_B(buf, p)
    p += 3
    if n1 > 127:
        n1, p = uvarint(buf, p - 1)
    if n1 <= 0:
        raise Invalid(f'length {n1 - 1} of a field that is never null')
    else:
        n1 -= 1
        if n1 * 27 > end - p:
            raise Invalid(f'{n1} elements announced, {end - p} bytes left')
        m.voters = a2 = []
        for i3 in range(n1):
            e4 = s5 = new(C7)
            s5.voter_id, s5.voter_directory_id, n6 = unpack_from_i_16s_B(buf, p)
            p += 21
            if n6 > 127:
                n6, p = uvarint(buf, p - 1)
            if n6 <= 0:
                raise Invalid(f'length {n6 - 1} of a field that is never null')
            else:
                n6 -= 1
                if n6 * 5 > end - p:
                    raise Invalid(f'{n6} elements announced, {end - p} bytes left')
                s5.endpoints = a7 = []
                for i8 in range(n6):
                    e9 = s10 = new(C9)
                    n11 = buf[p]
                    p += 1
                    if n11 > 127:
                        n11, p = uvarint(buf, p - 1)
                    if n11 <= 0:
                        raise Invalid(f'length {n11 - 1} of a field that is never null')
                    else:
                        q = p + n11 - 1
                        if n11 > 32768:
                            raise Invalid(f'string of {q - p} bytes')
                        if q > end:
                            raise Invalid(f'{q - p} bytes announced, {end - p} left')
                        s10.name = str(buf[p:q], 'utf-8')
                        p = q
                    n12 = buf[p]
                    p += 1
                    if n12 > 127:
                        n12, p = uvarint(buf, p - 1)
                    if n12 <= 0:
                        raise Invalid(f'length {n12 - 1} of a field that is never null')
                    else:
                        q = p + n12 - 1
                        if n12 > 32768:
                            raise Invalid(f'string of {q - p} bytes')
                        if q > end:
                            raise Invalid(f'{q - p} bytes announced, {end - p} left')
                        s10.host = str(buf[p:q], 'utf-8')
                        p = q
                    s10.port, t13 = unpack_from_H_B(buf, p)
                    p += 3
                    if t13:
                        p = skip_tags(buf, p - 1, end)
                    a7.append(e9)
            s5.kraft_version_feature = s14 = new(C12)
            s14.min_supported_version, s14.max_supported_version, t15 = unpack_from_h_h_B(buf, p)
            p += 5
            if t15:
                p = skip_tags(buf, p - 1, end)
            t16 = buf[p]
            p += 1
            if t16:
                p = skip_tags(buf, p - 1, end)
            a2.append(e4)
    t17 = buf[p]
    p += 1
    if t17:
        p = skip_tags(buf, p - 1, end)
    return m, p


FIRST_CODECS['decode VotersRecord v0'] = run.__code__, {'C5': '', 'C7': 'Voter', 'C9': 'Endpoint', 'C12': 'KRaftVersionFeature'}

def run(m, out, parts):
    a1 = m.voters
    n2 = len(a1)
    out += pack_h(m.version)
    if n2 < 127:
        out.append(n2 + 1)
    else:
        out += uvarint(n2 + 1)
    for e3 in a1:
        s4 = e3
        u5 = s4.voter_directory_id
        if len(u5) != 16:
            raise ValueError(f'uuid of {len(u5)} bytes')
        a6 = s4.endpoints
        n7 = len(a6)
        out += pack_i_16s(s4.voter_id, u5)
        if n7 < 127:
            out.append(n7 + 1)
        else:
            out += uvarint(n7 + 1)
        for e8 in a6:
            s9 = e8
            b10 = s9.name
            b10 = b10.encode()
            n11 = len(b10)
            if n11 > 32767:
                raise ValueError(f'string of {n11} bytes')
            if n11 < 127:
                out.append(n11 + 1)
            else:
                out += uvarint(n11 + 1)
            out += b10
            b12 = s9.host
            b12 = b12.encode()
            n13 = len(b12)
            if n13 > 32767:
                raise ValueError(f'string of {n13} bytes')
            if n13 < 127:
                out.append(n13 + 1)
            else:
                out += uvarint(n13 + 1)
            out += b12
            out += pack_H_x(s9.port)
        s14 = s4.kraft_version_feature
        out += pack_h_h_x_x(s14.min_supported_version, s14.max_supported_version)
    out += pack_x()
    if out:
        parts.append(out)


FIRST_CODECS['encode VotersRecord v0'] = run.__code__, {}
