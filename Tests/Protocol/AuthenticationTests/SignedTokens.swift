/// Tokens signed with the openssl command, by `SigningKey` in Tests/Support/servers/identity_provider.py. Unless their
/// name says otherwise, they have the claims {"sub":"alice","iss":"idp","aud":"kafka","iat":1000,"exp":2000}.
enum SignedTokens {
    static let keySet: String = """
        {"keys":[{"kid":"rsa","kty":"RSA","n":"4ZzuLH0PcI-278XB4A75lHh2k635vQucjPzU8AgCrvEvdbwZOAknR\
        QU7JctG5mZvIef7g1h5mX_68VEmlpfJBoT3zgaw8GR_yM9NImfTn61LDo63T4CeiwWyude-RiP3AQzIwaiH0bXcTRMXp\
        aWslNFnK2MXWDurWUlm-o6IiaPNBtdDzlKRlsJDmBsOqhb7eGZWn-jcBQkrvRxTZj8CFYBIFbyU_silXqyLhJrHiiqAP\
        pp7XwUvkuYxMK-8XH05xjciRGpMynR35huPE6LJSsZ2eIhzB9zI3vB1WV4dy-A5dv-JXb7muOqfVshoqdo9hAixjjl8Z\
        g0ZcqZXVsY0sQ","e":"AQAB"},{"kid":"p256","kty":"EC","crv":"P-256","x":"93vn7BLhl1uXBymIZ53aM\
        o6_aokuldW0ukzpNgOp44M","y":"Z0xGQbDJpMKuZZ40OKqgRaLAzi7j0-lWj_Q6rrAg78w"},{"kid":"p384","kt\
        y":"EC","crv":"P-384","x":"FZl1ULVBURUgKKDz2Ti42arF7fbKZwVNG2TtMFWYMxk51VyiFj_3xdoYl8EjVl0T"\
        ,"y":"QgAhfMi_Fi7rWKGwtpPwZ2aKrdENfznKScbZQh650bIaf9ZOWgy2UgQ8o7cE7akj"},{"kid":"p521","kty"\
        :"EC","crv":"P-521","x":"Af7KGwPuI6wXFtDuf8NlmyJLDjPxMcTwqI5S4BHfCqhbEBVhd3z-X56bjov859AyrVD\
        GXTLhpAGFxT54q6oYQGK4","y":"ARRfko_Oy81XS9HFljNA1gckikWoL5EWNbTZzALjGBXBTT_kHlYwDIcRo3qUY8ii\
        hmQdsSIVJ0yQcIq7zt5dydA9"},{"kid":"ed","kty":"OKP","crv":"Ed25519","x":"sWiImHBm3XwGal1z6m0k\
        Vr4f57qQXBxymDpmGyy-yDg"}]}
        """

    static let byAlgorithm: [String: String] = [
        "RS256": """
        eyJhbGciOiJSUzI1NiIsImtpZCI6InJzYSJ9.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthIiw\
        iaWF0IjoxMDAwLCJleHAiOjIwMDB9.Mu07KCaEV-rdzpBcx5OxEzvYGeflNdd7Gu-STscQ8YsnL2PO3zwivEPhrYp2Jf\
        9kj05XXYkn1OmzPNbZljYZzkap4u3Cpa7BiyjSz0nz3suvtKoltR09S-rRLRt-FR6WTkgClgCnzMTnIHy5gK4hLg2sWG\
        Zqzh3CZfZB8RKPJAzpVvKXKOqi0tMGkHrYctw-DP2g0XESO31sO-zoElvh9JOz1pGIg0uI5-iOGt4C4A_5dOyKbqtaD3\
        6ZUzU-xKLK__DdatipYJPqqCpz0Vg06FHYB_NtcdJQJpgIHob9XgMXJSMux81xrDc8MFH6gAWtMXAjyrW-DxfVQ5yFsr\
        UTrA
        """,
        "RS384": """
        eyJhbGciOiJSUzM4NCIsImtpZCI6InJzYSJ9.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthIiw\
        iaWF0IjoxMDAwLCJleHAiOjIwMDB9.LuPbg3HRrwDVhGqgyDNgFUJRQUdoQ4O5k1gYiW51GVjD6_oIbVA3SCIzqRxGM_\
        mTzgb_YOqsjFt5xS9AV6qr5KTch7wJhTS3Mt3O7mdZmmnFkNOa2rznipgpfOcy23ug8DDQD_tQ6LV6C7jhxVyUWethr6\
        6s6vLYkYs2zs7tNUFKZ8aOy0TNmpGlFKS6p4XaYppaoYVI9D-hHNtSZkKgELZg3fLuSjuXho6P5_iZI67nvB6hhUi-YP\
        o41W0KFHa5CSb5NHitz-XOnUeo8BUGA4BCHURPP-0LE-Laoqfvn-u1OTaR2arpaoJHGQFGtrXygFNXDG35xUS_YOR3et\
        Tc8Q
        """,
        "RS512": """
        eyJhbGciOiJSUzUxMiIsImtpZCI6InJzYSJ9.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthIiw\
        iaWF0IjoxMDAwLCJleHAiOjIwMDB9.D8Y8sFf-ETmTVpLRkSS2UNQP124aPHfqpicI1_HiMtay-YuIFGfaoQ5fVXZRnV\
        LEehOqZbPndxvm_ioDOBzarP_lHezV2fdkxZfS2NQGS3zJ6UuKU-1gtyGFHP8ZIch2GJezsav8xOm8vE411P0fonlmg9\
        yeQhIF9dpV0Bb0OD3vRij-EmZwyiKUNdJLZ2YhiKVx2JM5GUib7uJ4XN7Sjc2Os6LuWIvK1BRuxFCTZZDGHyK_PemovA\
        GhvHUmPOiVyBbbBsNNrNGYe5Lp8IrYLTXYP_kIpdBDT2OuIEddkIvV2y3Cu5pltbdKvnUmFwE4n72L-INo9pUax6OKhl\
        _SYQ
        """,
        "PS256": """
        eyJhbGciOiJQUzI1NiIsImtpZCI6InJzYSJ9.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthIiw\
        iaWF0IjoxMDAwLCJleHAiOjIwMDB9.YNEege9Xr2f731uoATVgXn8GUXCC9n5J-OeQkggfo8ziqKfTg1qv0d8MKV63uu\
        94fKaA2wPjqeLJ9AoeqC0Uj74YuHYXmQnhVAT1MdGRzraiZhybwo-Rt_l0QlunPodTQSLv-mw-3k87-1kzuZnyqcM-tZ\
        u8XTGg2IC3KvPNu8YOJrsG9rO5G7gOPuI_X1QJTICUZwWlV_f3qVk4B3fGumewNiQMuXTyACSwwxngj3r9KWUHRfMOTA\
        fCTM34ycgCZIyo49z7VNpHd4I3gS2o-tXtH5Ol7LxZ1zFLI6WOYJWkygsieI8JyyL3Ji4RXy6HrKjZET_zoUVzvCRLUT\
        Lv_w
        """,
        "PS384": """
        eyJhbGciOiJQUzM4NCIsImtpZCI6InJzYSJ9.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthIiw\
        iaWF0IjoxMDAwLCJleHAiOjIwMDB9.kZyU5wye9amC_Xhf5qQ-YZcFAu8omZsh3oFa3-jvUfS11i0dJgAn0KAyCXEf0i\
        wBespJj8XsxJyb6qPtknU8JM5MEEI-6I-_lHTY1CXL4DTHupZjuq2PtUndFSHZb2XZnXhqRrPd2lJEAosSvXcjLTSoSJ\
        sjMI6-mre3yavly-awPWvE_ml8Qw1qA1mph7wq1QC4b6OYnMHyvMZiD5kUGuoDnGg4vqdIsmVq4drR-bSDEKbMinVnTH\
        WkJL-_83YNqsYXnP2-pZ0o0UNQYfbxD1Fbqbnboq7cCFhS8lGI14SvaYfMt_6qWT7z4XmF0meGCs1mEC5_4yMU_FCVKi\
        Bymg
        """,
        "PS512": """
        eyJhbGciOiJQUzUxMiIsImtpZCI6InJzYSJ9.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthIiw\
        iaWF0IjoxMDAwLCJleHAiOjIwMDB9.gqnrmoOgZHhEJfEesaR6SZ1hZp5edhZbYFSPB8VcjUFe0uL2Oz8rLsg22CgYi-\
        CJmReirts5atTGY-gWfv3-g1e2LH7O6ARCMiSqg2cO56InRn0bzGs5CT-E8Z469cd9VGXQ2Wtx0HIu5p-JDblDJFl9HE\
        17ZL8wsYVmmSRaB9RT_hqD6a8qUFbMJd_msJF6FoP04_yvX67o1jlT5f2KHbhCl87gjww_8amKchgBBCMI463mYfH1DV\
        Y8WBaGto-WIr7zJojI4W2cdKQ7SBukp3plbXM--XuY62udyUSD_wTjoVVmySalG9jIfSVQNarYoF_GGA9D1gKb3nXcPf\
        6OFQ
        """,
        "ES256": """
        eyJhbGciOiJFUzI1NiIsImtpZCI6InAyNTYifQ.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthI\
        iwiaWF0IjoxMDAwLCJleHAiOjIwMDB9.iQqoaRjx7-kNynl28Bnvo4LNJ-ptAhQkk5PqQqfX37i8WGvuUTOpKNPNHdgV\
        gJxwCW20g8u1TBUWTEUSZPMJSA
        """,
        "ES384": """
        eyJhbGciOiJFUzM4NCIsImtpZCI6InAzODQifQ.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthI\
        iwiaWF0IjoxMDAwLCJleHAiOjIwMDB9.QG48ZAjyO1cXQ5u6jLvvTuxkMBWDTaiQDWDeUlKLWmfSvAiSMOEGUmCLGCZj\
        9fTkhdchPKBjCqpvW04nG6rgR_WZJ8rFpyJ1DWIXyJv--hBdny_WZG1pHqR1eqYJX-WH
        """,
        "ES512": """
        eyJhbGciOiJFUzUxMiIsImtpZCI6InA1MjEifQ.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthI\
        iwiaWF0IjoxMDAwLCJleHAiOjIwMDB9.AVtI9PsqPZgBdOp44g5ANuLGmqFXgSEdRmoL4c9VnvyccNkRrRxajlCm6iE9\
        _BNcdWWK_Ec-NbnpVGN1Wmr1CBMfAIIWumYsrE_lVz-XKm4rGQ8z4hIr-TinLxK7dELXBmUPphLNRxiqrOdk5b-uHUHT\
        ec5099LLIu6-hUXJ2RVcOSaJ
        """,
        "EdDSA": """
        eyJhbGciOiJFZERTQSIsImtpZCI6ImVkIn0.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthIiwi\
        aWF0IjoxMDAwLCJleHAiOjIwMDB9.dNONc8JIiCBPXESmV2wYGRVu5mYojZEPOS7RhkQADFKRjAKau2glm1eYyN6Gzuq\
        GWIwTZnlxNKSiNMwK7o1CDQ
        """,
    ]

    static let byClaims: [String: String] = [
        "no sub": """
        eyJhbGciOiJFZERTQSIsImtpZCI6ImVkIn0.eyJpc3MiOiJpZHAiLCJhdWQiOiJrYWZrYSIsImlhdCI6MTAwMCwiZXhw\
        IjoyMDAwfQ.ROTjYTuVvEsVFO7zB9HfUaYyVXMr0GO_32M7l5QFonE9oPam1odHd6gAvSoEnKZInVTr9lW_ZKsWld6Ja\
        g4PBg
        """,
        "numeric sub": """
        eyJhbGciOiJFZERTQSIsImtpZCI6ImVkIn0.eyJzdWIiOjcsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthIiwiaWF0Ijox\
        MDAwLCJleHAiOjIwMDB9.sH9wDmuA5G62e6AM1rrjGkOjrpncDDeyDOT7onytBCXTXa7U_iX2s9Gla9bozGclA_fK7Mk\
        fMXClRcaw_XQaDA
        """,
        "no iss": """
        eyJhbGciOiJFZERTQSIsImtpZCI6ImVkIn0.eyJzdWIiOiJhbGljZSIsImF1ZCI6ImthZmthIiwiaWF0IjoxMDAwLCJl\
        eHAiOjIwMDB9.a8wABisbQa4Qbw9NPfZgbCM6fs77tkDRCR47uWO43qBHX-uZkkwgqFzdwmHeQC-RzJHjmLzsoGJP1WE\
        P5vzHCA
        """,
        "no aud": """
        eyJhbGciOiJFZERTQSIsImtpZCI6ImVkIn0.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImlhdCI6MTAwMCwiZXhw\
        IjoyMDAwfQ.GO2Ct8Obbs8UyrYZFLVPF3stcbq6a79Cu_uSFHfQ91MDVF27l58Anm6IV5ikjNdIG6Brg4okFgXUMk0qK\
        JocDw
        """,
        "two audiences": """
        eyJhbGciOiJFZERTQSIsImtpZCI6ImVkIn0.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6WyJ3ZWIiLCJr\
        YWZrYSJdLCJpYXQiOjEwMDAsImV4cCI6MjAwMH0.21piSomfrZ7vBN98P0sY5L5hWqK6f8cRWWsZZhmCMx_Mj9n3Cnux\
        vonbqUDcmkcN4T8BOFHvRJkZ411BbF3zAw
        """,
        "no exp": """
        eyJhbGciOiJFZERTQSIsImtpZCI6ImVkIn0.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthIiwi\
        aWF0IjoxMDAwfQ.WWpkLfqW6huGqZzIVEGmb_JOaOHW0HnTpaA5WzWboHTu_gMty0vCTW_NdZl6LyEF78trifOOOeiQt\
        CIqEMkkAg
        """,
        "exp as text": """
        eyJhbGciOiJFZERTQSIsImtpZCI6ImVkIn0.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthIiwi\
        aWF0IjoxMDAwLCJleHAiOiIyMDAwIn0.QU-7-AJiGmAVP496X3DRHlWxIEJ_I7STOSmxnMz8qaX97V1JIntGAPuOvxzB\
        SJ-tDvhSBI3zWdGNqS0OZM4VBg
        """,
        "huge exp": """
        eyJhbGciOiJFZERTQSIsImtpZCI6ImVkIn0.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthIiwi\
        aWF0IjoxMDAwLCJleHAiOjFlKzMwMH0.DiEsuM9pzuSAvcisWLcMMncPWcDGQniuhwQgL7JLXwBnzC69Zrb-YYY3gQC8\
        8ynRfZeWwf4LjkrHE8oQvC6UDg
        """,
        "no iat": """
        eyJhbGciOiJFZERTQSIsImtpZCI6ImVkIn0.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthIiwi\
        ZXhwIjoyMDAwfQ.zvTOEAakZyVs1RY-jcsbNAZjQEoVN5B-l20pSVGrJA_j1IJnhTNZm7x-kOoyv6kZOpieIUb-kdny1\
        shpCbwTAg
        """,
        "nbf 1500": """
        eyJhbGciOiJFZERTQSIsImtpZCI6ImVkIn0.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthIiwi\
        aWF0IjoxMDAwLCJleHAiOjIwMDAsIm5iZiI6MTUwMH0.Unn8eVFsiialgfYIWNNOVrpS83tz4BJe_fs9fcc9wajg_ZK7\
        KBpJSCjXZCFDNnF2Q7n5ff7hJMNDdu55zbkMAA
        """,
        "email": """
        eyJhbGciOiJFZERTQSIsImtpZCI6ImVkIn0.eyJzdWIiOiJhbGljZSIsImlzcyI6ImlkcCIsImF1ZCI6ImthZmthIiwi\
        aWF0IjoxMDAwLCJleHAiOjIwMDAsImVtYWlsIjoiYUBleGFtcGxlLm9yZyJ9.bRfO9oxICiTS5T7wrtyByhpnRWZT1Vp\
        r4AznHsrVgMVuVYT0LtnCE6iNDaytPYMfkrciyh7NH5un7jUE0wOgBw
        """,
    ]
}
